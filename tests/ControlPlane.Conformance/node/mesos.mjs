// usage: mesos.mjs URL TOKEN COUNT
// Launches tasks with mesos-framework's own handlers, drops the connection, subscribes again, reconciles, kills the
// tasks and tears down.
import { once } from "node:events";
import library from "mesos-framework";

const [url, token, count] = [new URL(process.argv[2]), process.argv[3], Number(process.argv[4])];
const mesos = library.Mesos.getMesos();
const scheduler = new library.Scheduler({
  masterUrl: url.hostname,
  port: url.port,
  frameworkName: "node ünïcode",
  masterConnectionTimeout: 120,
  logging: { level: "none" },
  tasks: {
    sleep: {
      instances: count,
      commandInfo: new mesos.CommandInfo(null, null, true, "sleep 3600"),
      resources: { cpus: 0.5, mem: 32, disk: 0, ports: 1 },
    },
  },
});

// The library has no option for credentials, but passes this template to http.request.
const generate = scheduler.generateRequestTemplate;
(scheduler.generateRequestTemplate = () => {
  generate();
  scheduler.requestTemplate.auth = `scheduler:${token}`;
})();

// The library needs one record in each `data` event, but Node.js 26 joins the HTTP chunks that arrive together.
scheduler.on("sent_subscribe", () => {
  const response = scheduler.httpRequest.res;
  const emit = response.emit.bind(response);
  let unread = "";
  response.emit = (name, ...values) => {
    if (name !== "data") return emit(name, ...values);
    unread += values[0];
    while (unread.includes("\n")) {
      const end = unread.indexOf("\n") + 1 + parseInt(unread);
      if (unread.length < end) break;
      emit("data", unread.slice(0, end));
      unread = unread.slice(end);
    }
    return true;
  };
});

let isClosing = false;
scheduler.on("error", (error) => {
  if (isClosing) return;
  console.error(error);
  process.exit(1);
});
const all = (isWanted) => new Promise((resolve) => {
  const seen = new Set();
  scheduler.on("update", ({ status }) => {
    if (status.state === "TASK_ERROR") scheduler.emit("error", status);
    if (isWanted(status) && seen.add(status.task_id.value).size === count) resolve(seen.size);
  });
});

await once(scheduler, "ready");
let unacknowledged = 0;
scheduler.on("update", ({ status }) => { if (status.uuid) unacknowledged++; });
scheduler.on("sent_acknowledge", () => unacknowledged--);
const acknowledged = async () => { while (unacknowledged > 0) await once(scheduler, "sent_acknowledge"); };

scheduler.subscribe();
console.log("running", await all((status) => status.state === "TASK_RUNNING"));
await acknowledged();

// A call that is in flight now fails with its stream. The library reconciles its tasks when it has subscribed.
isClosing = true;
scheduler.httpRequest.destroy();
scheduler.generateRequestTemplate();
scheduler.subscribe();
console.log("reconciled", await all((status) => status.state === "TASK_RUNNING" && status.reason === "REASON_RECONCILIATION"));
isClosing = false;

for (const task of [...scheduler.launchedTasks]) scheduler.kill(task.taskId, task.runtimeInfo.agentId);
console.log("killed", await all((status) => status.state === "TASK_KILLED"));
await acknowledged();

isClosing = true;
scheduler.on("sent_teardown", () => process.exit(0));
scheduler.teardown();
