import type { ConnectionOptions, Rate } from "@reprise-run/durabletask";

const { NODES, HTTP_URLS, TASK_HUB, TOKEN, PROVIDER_URL, MODEL_CALLS_PER_SECOND } = process.env;

/** Without variables, this is the node of "reprise dev". NODES has IPv4 addresses with ports. */
export const connection: ConnectionOptions = {
  hostAddress: NODES && `ipv4:${NODES}`,
  httpUrls: HTTP_URLS?.split(","),
  taskHub: TASK_HUB,
  token: TOKEN,
};

export const providerUrl = PROVIDER_URL ?? "http://127.0.0.1:8090";

/** The mock takes ten calls a second. Nine leave a margin. */
export const modelRate: Rate = `${Number(MODEL_CALLS_PER_SECOND ?? 9)}/1s`;
