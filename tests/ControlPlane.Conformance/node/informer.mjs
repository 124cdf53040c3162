// The official JavaScript client's informer on ConfigMaps: a list, then a watch, restarted when the connection fails.
// usage: node informer.mjs KUBECONFIG NAMESPACE
// Prints `add|update|delete name`, `connect` and `error …`; `show` on standard input prints what the informer holds, `end` exits.
import { createInterface } from "node:readline";
import { CoreV1Api, KubeConfig, makeInformer } from "@kubernetes/client-node";

const [kubeconfig, namespace] = process.argv.slice(2);
const config = new KubeConfig();
config.loadFromFile(kubeconfig);
const core = config.makeApiClient(CoreV1Api);
const informer = makeInformer(config, `/api/v1/namespaces/${namespace}/configmaps`, () => core.listNamespacedConfigMap({ namespace }));
for (const event of ["add", "update", "delete"]) informer.on(event, (object) => console.log(`${event} ${object.metadata.name}`));
informer.on("connect", () => console.log("connect"));
informer.on("error", (error) => {
  console.log(`error ${error.message}`);
  setTimeout(() => informer.start(), 200);
});
await informer.start();
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "show") console.log(`holds ${informer.list().map((object) => object.metadata.name).filter((name) => !name.startsWith("kube-")).sort().join(" ")}`);
  else if (line === "end") break;
}
process.exit(0);
