// Keeps the page up to date. live.go has the other side.
import { patchChildren } from "./patch.js";
import { followStream } from "./streams.js";
import { showTimes } from "./times.js";

const main = document.getElementById("main");
const reconnectAfter = 1000;
const deadAfter = 50_000; // longer than the server's silence and one rendering together

let stream, timer;
let last = {}; // the last update
let old; // why the content is old, if it is
let consoles = {};
let goodUntil = new Date(); // when the content was last known to be right

function connect() {
  disconnect();
  followStream();
  if (document.hidden) return; // a browser has few connections for one server
  stream = new EventSource(main.dataset.live);
  stream.onmessage = event => receive(JSON.parse(event.data));
  stream.onerror = lose;
  timer = setTimeout(lose, deadAfter);
}

function disconnect() {
  stream?.close();
  clearTimeout(timer);
}

function receive(update) {
  if (update.reconnect) return connect();
  clearTimeout(timer);
  timer = setTimeout(lose, deadAfter);
  last = update;
  consoles = update.consoles ?? consoles;
  if (update.fresh) goodUntil = new Date();
  if (update.main) {
    const wanted = new DOMParser().parseFromString(`<!doctype html><body>${update.main}`, "text/html").body;
    showTimes(wanted);
    patchChildren(main, wanted);
    followStream();
  }
  notify(update.fresh ? undefined : update.stale ?? old, (update.notices ?? []).map(text => element("p", {}, text)));
}

function lose() {
  const refused = stream.readyState === EventSource.CLOSED; // there was an answer, but no stream
  const why = refused ? "The server refuses live updates. Your session may have ended." : "Lost the connection to this node. Trying again.";
  disconnect();
  timer = setTimeout(connect, reconnectAfter);
  const view = `./${location.pathname.split("/").pop()}${location.search}${location.hash}`;
  const links = Object.entries(consoles)
    .filter(([, url]) => ["https:", location.protocol].some(scheme => url.startsWith(scheme)) && new URL(url).host !== location.host)
    .flatMap(([name, url]) => [" ", element("a", { href: new URL(view, url) }, name)]);
  const lines = links.length ? [element("p", {}, "Open this view on", ...links)] : [];
  if (refused) lines.unshift(element("p", {}, element("a", { id: "reload", href: view.split("#")[0] }, "Load the page again"), ", and sign in if it asks."));
  notify(last.stale ?? why, lines);
  last = {};
}

// notify shows why the content is old, if it is, and some more lines.
function notify(stale, lines) {
  old = stale;
  if (stale && stale !== main.querySelector("[role=alert]")?.textContent) { // the page of an error says it already
    const time = element("time", { dateTime: goodUntil.toISOString() });
    lines.unshift(element("p", {}, element("b", {}, stale), " You see the state of ", time, "."));
  }
  const wanted = element("div", {}, ...lines);
  showTimes(wanted);
  patchChildren(document.getElementById("notice"), wanted);
  document.getElementById("live").textContent = stale ? "This page is not live." : "This page is live.";
}

function element(name, properties, ...children) {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

// showInPlace follows a link to another view of this page without loading it, so that the focus and the scroll position stay.
function showInPlace(event) {
  const link = event.target.closest("a[data-in-place]");
  if (!link || !stream || stream.readyState === EventSource.CLOSED || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  if (link.id === "close") main.querySelector("[data-in-place][aria-current]")?.focus();
  history.replaceState(null, "", link.href);
  main.dataset.live = link.href;
  connect();
}

if (main.dataset.live) {
  main.addEventListener("click", showInPlace);
  document.addEventListener("visibilitychange", connect);
  connect();
}
