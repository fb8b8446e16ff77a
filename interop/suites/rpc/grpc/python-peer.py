"""The peer of peer.ts with grpcio, controlled by lines of JSON. The argument is the folder of its packages."""
import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, sys.argv[1])
import grpc
from google.protobuf.wrappers_pb2 import StringValue
from grpc_health.v1 import health_pb2, health_pb2_grpc

KINDS = {'Unary': 'unary_unary', 'Split': 'unary_stream', 'Join': 'stream_unary', 'Each': 'stream_stream'}
STATUSES = {status.value[0]: status for status in grpc.StatusCode}
events, servers, calls = [], [], []
# A call can reach its handler before it is in `calls`, so a cancellation waits for that.
starting = threading.Lock()


def encode(text):
    return StringValue(value=text).SerializeToString()


def decode(data):
    return StringValue.FromString(data).value


def answer(text, context):
    word, _, argument = text.partition(':')
    if word == 'fail':
        context.abort(STATUSES[int(argument)], '没有 100%')
    if word == 'deadline':
        return str(round(context.time_remaining() * 1000))
    if word == 'meta':
        value = dict(context.invocation_metadata()).get(argument, '')
        return value.hex() if isinstance(value, bytes) else value
    if word == 'hang':
        ended = threading.Event()
        is_running = context.add_callback(ended.set)
        events.append('hanging')
        if is_running:
            ended.wait()
        events.append('ended')
    return text


HANDLERS = {
    'Unary': answer,
    'Split': lambda text, context: (answer(word, context) for word in text.split(' ')),
    'Join': lambda texts, context: ' '.join(answer(text, context) for text in texts),
    'Each': lambda texts, context: (answer(text, context) for text in texts),
}


def serve(request):
    handlers = {
        name: getattr(grpc, f'{kind}_rpc_method_handler')(HANDLERS[name], decode, encode)
        for name, kind in KINDS.items()
    }
    service = grpc.method_handlers_generic_handler('interop.Echo', handlers)
    server = grpc.server(ThreadPoolExecutor(8), [service], compression=grpc.Compression.Gzip)
    if 'tls' in request:
        ca, cert, key = (request['tls'][name].encode() for name in ('ca', 'cert', 'key'))
        port = server.add_secure_port('127.0.0.1:0', grpc.ssl_server_credentials([(key, cert)], ca, True))
    else:
        port = server.add_insecure_port('127.0.0.1:0')
    server.start()
    servers.append(server)
    return {'address': f'127.0.0.1:{port}'}


def connect(plan):
    options = [('grpc.enable_http_proxy', 0)]
    if 'tls' not in plan:
        return grpc.insecure_channel(plan['address'], options)
    ca, cert, key = (plan['tls'][name].encode() for name in ('ca', 'cert', 'key'))
    return grpc.secure_channel(plan['address'], grpc.ssl_channel_credentials(ca, key, cert), options)


def call(plan):
    kind, texts = KINDS.get(plan['method'], 'unary_unary'), []
    request = iter(plan['texts']) if kind.startswith('stream') else ' '.join(plan['texts'])
    options = {
        'timeout': plan['timeoutMs'] / 1000 if 'timeoutMs' in plan else None,
        'compression': grpc.Compression.Gzip if plan.get('isCompressed') else None,
        'metadata': [
            (name, bytes.fromhex(value) if name.endswith('-bin') else value)
            for name, value in plan.get('metadata', {}).items()
        ],
    }
    with connect(plan) as channel:
        method = getattr(channel, kind)(f"/interop.Echo/{plan['method']}", encode, decode)
        has_stream = kind.endswith('stream')
        with starting:
            running = (method if has_stream else method.future)(request, **options)
            calls.append(running)
        try:
            for text in running if has_stream else [running.result()]:
                texts.append(text)
        except (grpc.RpcError, grpc.FutureCancelledError):
            pass
        return {'texts': texts, 'status': running.code().name, 'message': running.details() or ''}


def cancel(_):
    with starting:
        return {'wasCancelled': calls[-1].cancel()}


def watch_health(plan):
    """Returns the answer of Check, and then those of Watch until the server ends the stream."""
    name_of = health_pb2.HealthCheckResponse.ServingStatus.Name
    request = health_pb2.HealthCheckRequest(service=plan['service'])
    with connect(plan) as channel:
        stub, states = health_pb2_grpc.HealthStub(channel), []
        try:
            states.append(name_of(stub.Check(request).status))
            for response in stub.Watch(request):
                states.append(name_of(response.status))
                events.append('watching')
        except grpc.RpcError as error:
            states.append(error.code().name)
        return {'states': states}


OPERATIONS = {
    'serve': serve,
    'call': call,
    'watchHealth': watch_health,
    'cancel': cancel,
    'listEvents': lambda _: {'events': events},
}


def handle(request):
    try:
        result = {'ok': OPERATIONS[request['op']](request)}
    except Exception as error:
        result = {'error': {'type': type(error).__name__, 'message': str(error), 'chain': repr(error)}}
    sys.stdout.write(json.dumps({'id': request['id'], **result}) + '\n')
    sys.stdout.flush()


print('{"ready":true}', flush=True)
for line in sys.stdin:
    threading.Thread(target=handle, args=[json.loads(line)], daemon=True).start()
