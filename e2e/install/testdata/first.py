import reprise
from reprise.testing import Environment


@reprise.activity("greet")
def greet(name: str) -> str:
    return f"Hello, {name}!"


@reprise.orchestrator("welcome")
async def welcome(o: reprise.Orchestration, name: str) -> str:
    await o.sleep("3d")
    return await greet.call(o, name)


with Environment([greet, welcome]) as env:
    print(env.execute(welcome, "Tokyo"))
