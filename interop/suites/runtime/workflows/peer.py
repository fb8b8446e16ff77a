"""Runs the workflows and the JSON-line requests of the scenarios with Dapr's Python SDK."""
import json
import os
import sys
import traceback
from datetime import timedelta

sys.path.insert(0, sys.argv[1])
import dapr.ext.workflow as wf

runtime = wf.WorkflowRuntime()


@runtime.activity(name='increment')
def increment(_context, number):
    if number < 0:
        raise ValueError('négatif')
    return number + 1


@runtime.workflow(name='chain')
def chain(context, number):
    number = yield context.call_activity(increment, input=number)
    numbers = yield wf.when_all([context.call_activity(increment, input=number + i) for i in range(3)])
    return sum(numbers)


@runtime.workflow(name='approval')
def approval(context):
    yield context.create_timer(timedelta(seconds=1))
    return (yield context.wait_for_external_event('approved', timeout=timedelta(hours=1)))


@runtime.workflow(name='parent')
def parent(context):
    return (yield context.call_child_workflow(approval, instance_id=context.instance_id + '-child'))


@runtime.workflow(name='counter')
def counter(context, total):
    number = yield context.wait_for_external_event('add')
    if number < 0:
        return total
    context.continue_as_new(total + number, save_events=True)


@runtime.workflow(name='retrying')
def retrying(context):
    policy = wf.RetryPolicy(first_retry_interval=timedelta(milliseconds=10), max_number_of_attempts=3)
    yield context.call_activity(increment, input=-1, retry_policy=policy)


@runtime.workflow(name='elsewhere')
def elsewhere(context, app):
    number = yield context.call_activity('increment', input=1, app_id=app)
    return (yield context.call_child_workflow('chain', input=number, app_id=app))


@runtime.workflow(name='batch')
def batch(context, number):
    numbers = yield wf.when_all([context.call_activity(increment, input=number + i) for i in range(5)])
    yield context.create_timer(timedelta(milliseconds=300))
    bonus = yield context.wait_for_external_event('bonus')
    return (yield context.call_activity(increment, input=sum(numbers) + bonus))


def describe(state):
    if state is None:
        return {'status': 'ABSENT'}
    failure = state.failure_details
    return {'status': state.runtime_status.name, 'output': failure.message if failure else state.serialized_output}


def run(client, op, instance, name=None, value=None, **_):
    if op == 'start':
        return client.schedule_new_workflow(name, input=value, instance_id=instance)
    if op == 'get':
        return describe(client.get_workflow_state(instance))
    if op == 'wait':
        return describe(client.wait_for_workflow_completion(instance, timeout_in_seconds=50))
    if op == 'raise':
        return client.raise_workflow_event(instance, name, data=value)
    if op == 'suspend':
        return client.pause_workflow(instance)
    if op == 'resume':
        return client.resume_workflow(instance)
    if op == 'terminate':
        return client.terminate_workflow(instance, output=value)
    if op == 'purge':
        return client.purge_workflow(instance)
    if op == 'list':
        return list(client.iter_workflow_instance_ids(page_size=2))
    return [str(event.event_type) for event in client.get_workflow_history(instance)]


runtime.start()
client = wf.DaprWorkflowClient()
print('{"ready":true}', flush=True)
for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {'ok': {'value': run(client, **request)}}
    except Exception:
        answer = {'error': {'type': 'Error', 'message': traceback.format_exc(), 'chain': traceback.format_exc()}}
    print(json.dumps({'id': request['id'], **answer}), flush=True)
os._exit(0)
