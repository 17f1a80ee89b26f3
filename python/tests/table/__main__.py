import os
from datetime import timedelta

import reprise

from . import features, rules, steps

kinds = reprise.Activity, reprise.Orchestrator, reprise.Entity, reprise.Schedule
code = {id(value): value for module in (steps, rules, features) for value in vars(module).values()}
bindings = [value for value in code.values() if isinstance(value, kinds)]
reprise.Worker(bindings, program=f"python-{os.environ['RELEASE']}", grace=timedelta(seconds=5)).run()
