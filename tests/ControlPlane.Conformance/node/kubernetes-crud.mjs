// The official JavaScript client: typed create, read, replace, the three patches, lists, logs, deletion and errors.
// usage: node kubernetes-crud.mjs KUBECONFIG NAMESPACE
// Prints one line per step, `step: result`, for the test to read. Exits with an error on any unexpected result.
import { Writable } from "node:stream";
import { BatchV1Api, CoreV1Api, KubeConfig, Log, PatchStrategy, setHeaderOptions } from "@kubernetes/client-node";

const [kubeconfig, namespace] = process.argv.slice(2);
const config = new KubeConfig();
config.loadFromFile(kubeconfig);
const core = config.makeApiClient(CoreV1Api);
const batch = config.makeApiClient(BatchV1Api);
const say = (step, answer) => console.log(`${step}: ${answer}`);
const as = (strategy) => setHeaderOptions("Content-Type", strategy);

await core.createNamespace({ body: { metadata: { name: namespace } } });
const made = await core.createNamespacedConfigMap({ namespace, body: { metadata: { name: "one", labels: { app: "x" } }, data: { a: "1" } } });
say("created", `${made.metadata.name} ${made.data.a} ${made.metadata.creationTimestamp instanceof Date}`);

made.data.b = "2";
const replaced = await core.replaceNamespacedConfigMap({ namespace, name: "one", body: made });
say("replaced", JSON.stringify(replaced.data));
const patches = [
  [PatchStrategy.MergePatch, { data: { c: "3" } }],
  [PatchStrategy.StrategicMergePatch, { data: { a: null } }],
  [PatchStrategy.JsonPatch, [{ op: "replace", path: "/data/b", value: "4" }]],
];
for (const [strategy, body] of patches) {
  const patched = await core.patchNamespacedConfigMap({ namespace, name: "one", body }, as(strategy));
  say(strategy, JSON.stringify(Object.fromEntries(Object.entries(patched.data).sort())));
}

await core.createNamespacedConfigMap({ namespace, body: { metadata: { name: "two" }, data: { k: "v" } } });

const first = await core.listNamespacedConfigMap({ namespace, limit: 1 });
const second = await core.listNamespacedConfigMap({ namespace, limit: 10, _continue: first.metadata._continue });
say("pages", [...first.items, ...second.items].map((item) => item.metadata.name).filter((name) => !name.startsWith("kube-")).join(" "));
const labelled = await core.listNamespacedConfigMap({ namespace, labelSelector: "app=x" });
say("selected", labelled.items.map((item) => item.metadata.name).join(" "));

for (const [step, call] of [
  ["missing", () => core.readNamespacedConfigMap({ namespace, name: "none" })],
  ["taken", () => core.createNamespacedConfigMap({ namespace, body: { metadata: { name: "one" } } })],
  ["stale", () => core.replaceNamespacedConfigMap({ namespace, name: "one", body: made })],
  ["invalid", () => core.createNamespacedConfigMap({ namespace, body: { metadata: { name: "No" } } })],
]) {
  try {
    await call();
    say(step, "no error");
  } catch (error) {
    say(step, `${error.code} ${JSON.parse(error.body).reason}`);
  }
}

await batch.createNamespacedJob({
  namespace,
  body: {
    metadata: { name: "talk" },
    spec: { template: { spec: { restartPolicy: "Never", containers: [{ name: "c", image: "busybox", command: ["/bin/sh", "-c", "echo from the pod"] }] } } },
  },
});
let job;
do {
  await new Promise((resolve) => setTimeout(resolve, 100));
  job = await batch.readNamespacedJob({ namespace, name: "talk" });
} while (!job.status.succeeded);
const pods = await core.listNamespacedPod({ namespace, labelSelector: "job-name=talk" });
let text = "";
const sink = new Writable({ write: (chunk, _, done) => ((text += chunk), done()) });
const ended = new Promise((resolve) => sink.on("finish", resolve));
await new Log(config).log(namespace, pods.items[0].metadata.name, "c", sink, { follow: true });
await ended;
say("log", text.trim());

await core.deleteNamespacedConfigMap({ namespace, name: "one" });
const left = await core.listNamespacedConfigMap({ namespace });
say("left", left.items.map((item) => item.metadata.name).filter((name) => !name.startsWith("kube-")).join(" "));
console.log("end");
