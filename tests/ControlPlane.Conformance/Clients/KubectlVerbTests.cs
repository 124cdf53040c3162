using ControlPlane.Harness;

namespace ControlPlane.Conformance.Clients;

/// <summary>Exercises each everyday verb once with unmodified kubectl.</summary>
public sealed class KubectlVerbTests(DevServer server) : IClassFixture<DevServer>
{
    private const string Talker = """
        apiVersion: v1
        kind: Pod
        metadata: {name: talker, labels: {app: talker}}
        spec:
          restartPolicy: Never
          terminationGracePeriodSeconds: 1
          containers:
          - {name: c, image: busybox, command: [/bin/sh, -c, "echo one; sleep 1; echo two"]}
        """;

    private const string Sleeper = """
        apiVersion: batch/v1
        kind: Job
        metadata: {name: sleeper}
        spec:
          parallelism: 1
          template:
            spec:
              restartPolicy: Never
              terminationGracePeriodSeconds: 1
              containers:
              - {name: c, image: busybox, command: [sleep, "600"]}
        """;

    [Fact]
    public async Task Discovery_lists_and_explains_the_served_kinds()
    {
        var (kubectl, _) = await StartAsync("discovery");
        Assert.Contains("jobs", await kubectl.OkAsync("api-resources", "--api-group=batch"));
        Assert.Contains("batch/v1", await kubectl.OkAsync("api-versions"));
        Assert.Contains("Server Version: v1.34", await kubectl.OkAsync("version"));
        Assert.Contains("parallelism", await kubectl.OkAsync("explain", "job.spec"));
        Assert.Equal("yes\n", await kubectl.OkAsync("auth", "can-i", "create", "jobs"));
        Assert.Contains("kubernetes-admin", await kubectl.OkAsync("auth", "whoami"));
        Assert.Matches(@"Ready\s+<none>", await kubectl.OkAsync("get", "nodes"));
    }

    [Fact]
    public async Task Labels_annotations_and_the_three_patches_change_an_object()
    {
        var (kubectl, space) = await StartAsync("patches");
        await kubectl.OkWithInputAsync(Sleeper, "-n", space, "apply", "-f", "-");
        Assert.Equal(
            "job.batch/sleeper labeled\n", await kubectl.OkAsync("-n", space, "label", "job", "sleeper", "a=b"));
        Assert.Equal(
            "job.batch/sleeper annotated\n", await kubectl.OkAsync("-n", space, "annotate", "job", "sleeper", "c=d"));
        await kubectl.OkAsync("-n", space, "patch", "job", "sleeper", "-p", """{"spec":{"parallelism":0}}""");
        await kubectl.OkAsync(
            "-n", space, "patch", "job", "sleeper", "--type=merge", "-p", """{"metadata":{"labels":{"z":"1"}}}""");
        await kubectl.OkAsync("-n", space, "patch",
            "job", "sleeper", "--type=json", "-p", """[{"op":"add","path":"/metadata/labels/q","value":"2"}]""");
        Assert.Equal("0 b 1 2", await kubectl.OkAsync("-n", space, "get", "job", "sleeper",
            "-o", "jsonpath={.spec.parallelism} {.metadata.labels.a} {.metadata.labels.z} {.metadata.labels.q}"));
        Assert.Equal("job.batch/sleeper\n",
            await kubectl.OkAsync("-n", space, "get", "jobs", "-l", "a=b,q in (2,3)", "-o", "name"));
        Assert.Equal("", await kubectl.OkAsync("-n", space, "get", "jobs", "-l", "a!=b", "-o", "name"));
        Assert.Contains("is invalid", await kubectl.RejectedAsync(
            "", "-n", space, "patch", "job", "sleeper", "-p", """{"spec":{"completions":-1}}"""));
    }

    [Fact]
    public async Task Logs_follow_a_pod_to_its_end()
    {
        var (kubectl, space) = await StartAsync("logs");
        await kubectl.OkWithInputAsync(Talker, "-n", space, "apply", "-f", "-");
        await kubectl.OkAsync("-n", space, "wait", "--for=jsonpath={.status.phase}=Running", "pod/talker");
        Assert.Equal("one\ntwo\n", await kubectl.OkAsync("-n", space, "logs", "-f", "talker"));
        await kubectl.OkAsync("-n", space, "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/talker");
        Assert.Equal("two\n", await kubectl.OkAsync("-n", space, "logs", "--tail=1", "talker"));
        Assert.Matches(
            @"^\d{4}-\d\d-\d\dT\S+Z one\n", await kubectl.OkAsync("-n", space, "logs", "--timestamps", "talker"));
        Assert.Contains("container nope is not valid for pod talker",
            await kubectl.RejectedAsync("", "-n", space, "logs", "talker", "-c", "nope"));
        Assert.Contains("Exit Code:    0", await kubectl.OkAsync("-n", space, "describe", "pod", "talker"));
    }

    [Fact]
    public async Task A_watch_shows_creation_update_and_deletion()
    {
        var (kubectl, space) = await StartAsync("watch");
        await using var watch = kubectl.Start("-n", space, "get", "jobs", "-w");
        await kubectl.OkWithInputAsync(Sleeper, "-n", space, "apply", "-f", "-");
        await watch.WaitForLineAsync("Running");
        Assert.Contains(
            "deleted", await kubectl.OkAsync("-n", space, "delete", "job", "sleeper", "--cascade=foreground"));
        Assert.Equal("", await kubectl.OkAsync("-n", space, "get", "jobs,pods", "-o", "name"));
        watch.Interrupt();
    }

    [Fact]
    public async Task Edit_saves_the_edited_object()
    {
        var (kubectl, space) = await StartAsync("edit");
        await kubectl.OkAsync("-n", space, "create", "configmap", "words", "--from-literal=a=old");
        Assert.Equal("configmap/words edited\n",
            await kubectl.OkWithEditorAsync("sed -i s/old/new/", "-n", space, "edit", "configmap", "words"));
        Assert.Equal(
            "new", await kubectl.OkAsync("-n", space, "get", "configmap", "words", "-o", "jsonpath={.data.a}"));
    }

    [Fact]
    public async Task The_server_accepts_objects_from_kubectl_generators()
    {
        var (kubectl, space) = await StartAsync("create");
        Assert.Equal("job.batch/quick created\n",
            await kubectl.OkAsync("-n", space, "create", "job", "quick", "--image=busybox", "--", "true"));
        Assert.Equal("cronjob.batch/nightly created\n", await kubectl.OkAsync(
            "-n", space, "create", "cronjob", "nightly", "--image=busybox", "--schedule=0 3 * * *", "--", "true"));
        Assert.Equal("job.batch/now created\n",
            await kubectl.OkAsync("-n", space, "create", "job", "now", "--from=cronjob/nightly"));
        Assert.Equal("secret/s created\n",
            await kubectl.OkAsync("-n", space, "create", "secret", "generic", "s", "--from-literal=k=v"));
        Assert.Equal(
            "serviceaccount/robot created\n", await kubectl.OkAsync("-n", space, "create", "serviceaccount", "robot"));
        await kubectl.OkAsync("-n", space, "wait", "--for=condition=complete", "job/quick", "job/now");
        Assert.Contains("Completed", await kubectl.OkAsync("-n", space, "get", "events"));
        Assert.Contains("quick", await kubectl.OkAsync("-n", space, "get", "all"));
        Assert.Contains(
            "already exists", await kubectl.RejectedAsync("", "-n", space, "create", "serviceaccount", "robot"));
        Assert.Contains("NotFound", await kubectl.RejectedAsync("", "-n", space, "get", "job", "nobody"));
    }

    [Fact]
    public async Task Deleting_a_namespace_deletes_its_content()
    {
        var (kubectl, space) = await StartAsync("gone");
        await kubectl.OkWithInputAsync(Sleeper, "-n", space, "apply", "-f", "-");
        await Eventually.BecomesAsync(() => kubectl.OkAsync("-n", space, "get", "pods", "-o", "name"),
            pods => pods.Length > 0);
        Assert.Contains("deleted", await kubectl.OkAsync("delete", "namespace", space));
        Assert.Equal(
            "", await kubectl.OkAsync("-n", space, "get", "jobs,pods,configmaps", "-o", "name", "--ignore-not-found"));
    }

    private async Task<(Kubectl Kubectl, string Namespace)> StartAsync(string space)
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        await kubectl.OkAsync("create", "namespace", space);
        return (kubectl, space);
    }
}
