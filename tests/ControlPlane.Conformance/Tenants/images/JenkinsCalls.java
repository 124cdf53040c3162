import static java.util.concurrent.TimeUnit.MINUTES;

import io.fabric8.kubernetes.api.model.Pod;
import io.fabric8.kubernetes.api.model.PodBuilder;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.Watcher;
import io.fabric8.kubernetes.client.WatcherException;
import io.fabric8.kubernetes.client.informers.ResourceEventHandler;
import io.fabric8.kubernetes.client.readiness.Readiness;
import java.io.ByteArrayOutputStream;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;

/** The API calls that Jenkins's Kubernetes plug-in makes for an agent pod. Prints "ok NAME" for each. */
public class JenkinsCalls {
    // The plug-in keeps tool containers alive with `cat` on a terminal without stdin.
    private static final String POD = """
        apiVersion: v1
        kind: Pod
        metadata: {name: agent, labels: {jenkins: agent}}
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: 1
          volumes: [{name: workspace, emptyDir: {}}]
          containers:
          - name: jnlp
            image: tools
            command:
            - sh
            - -c
            - echo started; until [ -s /workspace/out ]; do sleep 1; done; cat /workspace/out; sleep 1000
            volumeMounts: [{name: workspace, mountPath: /workspace}]
          - name: tool
            image: tools
            command: [cat]
            tty: true
            volumeMounts: [{name: workspace, mountPath: /workspace}]
        """;

    private static final String CLAIM = """
        apiVersion: v1
        kind: PersistentVolumeClaim
        metadata:
          name: workspace
          ownerReferences: [{apiVersion: v1, kind: Pod, name: agent, uid: "%s"}]
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
        """;

    public static void main(String[] args) throws Exception {
        System.setProperty("kubernetes.request.timeout", "120000");
        try (var client = new KubernetesClientBuilder().build()) {
            run(client);
        }
    }

    private static void run(KubernetesClient client) throws Exception {
        check("version", client.getKubernetesVersion().getMajor().equals("1"));
        var agents = client.pods().withLabel("jenkins", "agent");
        var watcher = new DeletionObserver();
        var informer = new DeletionObserver();
        try (var watch = agents.watch(watcher); var inform = agents.inform(informer)) {
            var uid = client.resource(POD).create().getMetadata().getUid();
            check("create", uid != null);
            var pod = client.pods().withName("agent");
            check("waitUntilReady", Readiness.isPodReady(pod.waitUntilReady(3, MINUTES)));
            check("get", pod.get().getMetadata().getUid().equals(uid));

            var output = new ByteArrayOutputStream();
            try (var log = pod.inContainer("jnlp").watchLog();
                 var shell = pod.inContainer("tool").redirectingInput().writingOutput(output).exec("sh")) {
                shell.getInput().write("echo built > /workspace/out; echo done; exit 3\n".getBytes());
                shell.getInput().flush();
                check("exec", shell.exitCode().get(1, MINUTES) == 3 && output.toString().equals("done\n"));
                var lines = new Scanner(log.getOutput());
                check("follow", lines.nextLine().equals("started") && lines.nextLine().equals("built"));
            }

            check("tail", pod.inContainer("jnlp").tailingLines(1).getLog().equals("built\n"));
            var events = client.v1().events().withFields(Map.of("involvedObject.uid", uid,
                "involvedObject.name", "agent", "involvedObject.namespace", client.getNamespace())).list().getItems();
            check("events", !events.isEmpty()
                && events.stream().allMatch(event -> event.getInvolvedObject().getUid().equals(uid)));
            var patched = pod.edit(old -> new PodBuilder(old).editMetadata().addToLabels("build", "1").and().build());
            check("patch", patched.getMetadata().getLabels().containsKey("build"));
            check("claim", client.resource(CLAIM.formatted(uid)).create().hasOwnerReferenceFor(uid));
            check("delete", pod.delete().size() == 1);
            check("watch", watcher.deleted.await(1, MINUTES));
            check("inform", informer.deleted.await(1, MINUTES));
        }
    }

    private static void check(String call, boolean isCorrect) {
        if (!isCorrect) throw new AssertionError("wrong result of " + call);
        System.out.println("ok " + call);
    }

    private static class DeletionObserver implements Watcher<Pod>, ResourceEventHandler<Pod> {
        final CountDownLatch deleted = new CountDownLatch(1);

        public void eventReceived(Action action, Pod pod) {
            if (action == Action.DELETED) deleted.countDown();
        }

        public void onClose(WatcherException cause) {
            cause.printStackTrace();
        }

        public void onAdd(Pod pod) {}

        public void onUpdate(Pod before, Pod after) {}

        public void onDelete(Pod pod, boolean wasMissed) {
            if (!wasMissed) deleted.countDown();
        }
    }
}
