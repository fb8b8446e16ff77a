"""Runs JSON-line requests with the Python SDK, installed in the folder given as the argument."""
import asyncio
import json
import sys

sys.path.insert(0, sys.argv[1])
from v2.nacos import ClientConfigBuilder, ConfigParam, NacosConfigService

GROUP = "DEFAULT_GROUP"
state = {}


async def hear(_tenant, _group, _data_id, content):
    state["received"] = content


async def run(op, dataId, content="", **rest):
    if op == "connect":
        config = ClientConfigBuilder().server_address(rest["address"])
        config.username("nacos").password(rest["password"])
        config.cache_dir(rest["dir"]).log_dir(rest["dir"])
        state["client"] = await NacosConfigService.create_config_service(config.build())
        return True
    if op == "received":
        return state.get("received")
    client = state["client"]
    if op == "listen":
        return await client.add_listener(dataId, GROUP, hear)
    calls = {"publish": client.publish_config, "read": client.get_config, "remove": client.remove_config}
    return await calls[op](ConfigParam(data_id=dataId, group=GROUP, content=content))


async def main():
    print('{"ready":true}', flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        request = json.loads(line)
        try:
            value = await run(**request)
            answer = {"ok": {"value": "" if value is None else value}}
        # When the SDK reconnects, it cancels the calls on its old channel.
        except (Exception, asyncio.CancelledError) as error:
            answer = {"error": {"type": type(error).__name__, "message": str(error)}}
        print(json.dumps({"id": request["id"], **answer}), flush=True)


asyncio.run(main())
