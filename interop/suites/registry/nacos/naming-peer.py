"""Runs JSON-line requests with naming clients of the Python SDK, installed in the folder given as the argument."""
import asyncio
import json
import sys

sys.path.insert(0, sys.argv[1])
import v2.nacos as nacos

clients = {}
all_lists = {}


async def connect(address, namespace, password, dir, **_):
    builder = nacos.ClientConfigBuilder().server_address(address).namespace_id(namespace)
    if password:
        builder.username("nacos").password(password)
    config = builder.cache_dir(dir).log_dir(dir).build()
    # By default, the SDK ignores an empty list.
    config.update_cache_when_empty = True
    return await nacos.NacosNamingService.create_naming_service(config)


async def run(op, client, service, group, instances, clusters, **rest):
    if op == "connect":
        clients[client] = await connect(**rest)
        return True
    naming = clients[client]
    names = {"service_name": service, "group_name": group}
    fields = [{**names, **one, "cluster_name": one.get("clusterName", "")} for one in instances]
    lists = all_lists.setdefault((client, group, service), [])

    async def receive(hosts):
        lists.append([host.model_dump() for host in hosts])

    if op == "register":
        return await naming.register_instance(nacos.RegisterInstanceParam(**fields[0]))
    if op == "deregister":
        return await naming.deregister_instance(nacos.DeregisterInstanceParam(**fields[0]))
    if op == "batch":
        return await naming.batch_register_instances(nacos.BatchRegisterInstanceParam(**names, instances=fields))
    if op == "subscribe":
        return await naming.subscribe(nacos.SubscribeServiceParam(**names, clusters=clusters, subscribe_callback=receive))
    if op == "query":
        # The public methods answer from a cache.
        found = await naming.grpc_client_proxy.query_instance_of_service(service, group, ",".join(clusters), False)
        return [host.model_dump() for host in found.hosts]
    if op == "services":
        return (await naming.list_services(nacos.ListServiceParam(group_name=group, page_size=100))).services
    return lists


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
