"""Runs JSON-line requests with the PyPI package `dapr`, which is installed in the folder given as the argument."""
import json
import os
import sys
import threading
from pathlib import Path

sys.path.insert(0, sys.argv[1])

from dapr.clients import DaprClient
from dapr.clients.grpc._crypto import DecryptOptions, EncryptOptions
from dapr.clients.grpc._request import TransactionalStateOperation, TransactionOperationType
from dapr.ext.grpc import App, Job, SubscriptionMessage
from google.protobuf.any_pb2 import Any

app_id = os.environ["APP_ID"]
app = App()
received = []


def record(kind, data):
    received.append({"kind": kind, "data": data})


def serve(method):
    @app.method(method)
    def handle(request):
        data = json.loads(request.data)
        record(method, data)
        return json.dumps({"app": app_id, "data": data})


for name in ("echo", "try", "confirm", "cancel"):
    serve(name)


@app.subscribe("pubsub", f"to-{app_id}")
def on_event(event: SubscriptionMessage):
    record("event", json.loads(event.raw_data()))


@app.binding("tick")
def on_tick(request):
    record("tick", "")


@app.job_event("due")
def on_job(event):
    record("job", json.loads(event.data))


threading.Thread(target=app.run, args=(int(os.environ["APP_PORT"]), "127.0.0.1"), daemon=True).start()
client = DaprClient()


def run(op, store=None, key=None, etag=None, owner=None, data=None, xid=None, **rest):
    text = json.dumps(data, ensure_ascii=False)
    joined = {"tx-xid": xid} if xid else {}
    if op == "received":
        return received
    elif op == "save":
        client.save_state(store, key, text, etag)
    elif op == "get":
        return json.loads(client.get_state(store, key).data or "null")
    elif op == "getBulk":
        items = client.get_bulk_state(store, rest["keys"]).items
        return [{"key": item.key, "data": json.loads(item.data), "etag": item.etag} for item in items if item.data]
    elif op == "delete":
        client.delete_state(store, key, etag)
    elif op == "transact":
        deletion = TransactionalStateOperation(rest["deletedKey"], operation_type=TransactionOperationType.delete)
        client.execute_state_transaction(store, [deletion, TransactionalStateOperation(key, text, etag)])
    elif op == "lock":
        return client.try_lock(store, key, owner, 600).success
    elif op == "unlock":
        return client.unlock(store, key, owner).status.value
    elif op == "publish":
        client.publish_event("pubsub", rest["topic"], text, joined, data_content_type="application/json")
    elif op == "invoke":
        metadata = tuple(joined.items())
        return client.invoke_method(rest["app"], rest["method"], text, "application/json", metadata, "POST").json()
    elif op == "getConfiguration":
        return client.get_configuration(store, [key]).items[key].value
    elif op == "watchConfiguration":
        client.subscribe_configuration(store, [key], lambda _, update: record("configuration", update.items[key].value))
    elif op == "getSecret":
        return dict(client.get_secret(store, key).secret)
    elif op == "scheduleJob":
        client.schedule_job(Job(key, due_time=rest["dueTime"], data=Any(value=text.encode())))
    elif op == "getJob":
        return json.loads(client.get_job(key).data.value)
    elif op == "deleteJob":
        client.delete_job(key)
    elif op == "getMetadata":
        metadata = client.get_metadata()
        return {"id": metadata.application_id, "components": [item.name for item in metadata.registered_components]}
    elif op == "invokeBinding":
        client.invoke_binding("mail", "create", text)
    elif op == "query":
        return client.invoke_binding("db", "query", "", {"sql": rest["sql"], "params": rest["params"]}).text()
    elif op == "encrypt":
        options = EncryptOptions("keys", key, rest["algorithm"], rest["cipher"])
        Path(rest["to"]).write_bytes(client.encrypt(Path(rest["from"]).read_bytes(), options).read())
    elif op == "decrypt":
        Path(rest["to"]).write_bytes(client.decrypt(Path(rest["from"]).read_bytes(), DecryptOptions("keys")).read())
    else:
        raise ValueError(f"unknown operation {op}")


def respond(answer):
    # One write, because the runtime prints to the same pipe.
    os.write(1, f"{json.dumps(answer)}\n".encode())


respond({"ready": True})
for line in sys.stdin.buffer:
    request = json.loads(line)
    try:
        value = run(**request)
        respond({"id": request["id"], "ok": {"value": "" if value is None else value}})
    except Exception as error:
        message = f"{error!r} {error}"
        respond({"id": request["id"], "error": {"type": "Error", "message": message, "chain": message}})
os._exit(0)
