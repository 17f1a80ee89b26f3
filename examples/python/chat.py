"""Asks the agent a question, prints its words as they come, and lets you approve a refund."""

import sys

import reprise

from agent import agent, approved, output


def chat(client: reprise.SyncClient, question: str) -> str:
    run = client.start(agent, question)
    for item in client.read(run, output):
        if isinstance(item, reprise.Retraction):
            print("\n[the model begins that answer again]")
            continue
        print(item.value, end="", flush=True)
        if not item.task:  # only the request for an approval comes from the orchestrator
            client.raise_event(run, approved, input("yes or no: ") == "yes")
    print()
    return client.result(run)


if __name__ == "__main__":
    with reprise.SyncClient() as client:
        chat(client, " ".join(sys.argv[1:]) or "Please refund order 42.")
