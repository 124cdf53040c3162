using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Writes;
using ControlPlane.Tests.Cli;

namespace ControlPlane.Tests.Health;

public sealed partial class ProblemOutletTests
{
    private const string Limited = "image: i, resources: {limits: {memory: 64Mi}}";
    private const string Containers = $"restartPolicy: Never, initContainers: [{{name: init, {Limited}}}], "
        + $"containers: [{{name: release, {Limited}}}]";

    // By the cause that every outlet must give, the state of the container.
    private static readonly Dictionary<string, string> StartFailures = new()
    {
        ["manifest unknown"] = WaitingWith("ErrImagePull", "manifest unknown"),
        ["unauthorized"] = WaitingWith("ImagePullBackOff", "unauthorized"),
        ["not present with pull policy"] = WaitingWith("ErrImageNeverPull", "not present with pull policy"),
        ["invalid reference format"] = WaitingWith("InvalidImageName", "invalid reference format"),
        ["secret db not found"] = WaitingWith("CreateContainerConfigError", "secret db not found"),
        ["cannot mount"] = WaitingWith("CreateContainerError", "cannot mount"),
        ["executable file not found"] = WaitingWith("RunContainerError", "executable file not found"),
        ["exited with code 3"] = $"{WaitingWith("CrashLoopBackOff", "back-off")}, "
            + "lastState: {terminated: {exitCode: 3, reason: Error}}",
        ["exceeded its memory limit of 64Mi"] = $"{WaitingWith("CrashLoopBackOff", "back-off")}, "
            + "lastState: {terminated: {exitCode: 137, reason: OOMKilled}}",
    };

    public static MatrixTheoryData<string, bool> StartFailureCases => new(StartFailures.Keys, [false, true]);

    [Theory]
    [MemberData(nameof(StartFailureCases))]
    public Task Every_outlet_gives_the_cause_for_which_a_container_does_not_start(string cause, bool isInit)
    {
        var init = isInit ? StartFailures[cause] : "state: {terminated: {exitCode: 0}}";
        var main = isInit ? "state: {waiting: {reason: PodInitializing}}" : StartFailures[cause];
        const string Rest = "image: i, imageID: '', ready: false, restartCount: 0";
        return AssertEveryOutletAsync(cause, "nodeName: n1, ", "phase: Pending, "
            + $"initContainerStatuses: [{{name: init, {Rest}, {init}}}], "
            + $"containerStatuses: [{{name: release, {Rest}, {main}}}]");
    }

    [Fact]
    public Task Every_outlet_gives_the_cause_for_which_a_pod_has_no_node() => AssertEveryOutletAsync(
        "untolerated taint", "", "conditions: [{type: PodScheduled, status: 'False', message: untolerated taint}]");

    [Fact]
    public Task Every_outlet_gives_the_cause_for_which_a_node_rejects_a_pod() => AssertEveryOutletAsync(
        "requested 900Gi", "nodeName: n1, ", "phase: Failed, reason: OutOfmemory, message: requested 900Gi");

    private static string WaitingWith(string reason, string message) =>
        $"state: {{waiting: {{reason: {reason}, message: {message}}}}}";

    // The stored pod is both the task of a job and the release process of an app.
    private async Task AssertEveryOutletAsync(string cause, string node, string status)
    {
        Show(items => items.Add("Pod", "ns/p", $"spec: {{{node}{Containers}}}, status: {{{status}}}"));
        var team = await outlets.Server.NewNamespaceAsync();
        using var scratch = new Scratch();
        var kubeconfig = CommandRunner.WriteKubeconfig(scratch, $"{outlets.Server.Address}", Admin);
        var silent = new Terminal(TextWriter.Null, TextWriter.Null, TextReader.Null);
        using var cluster = new Cluster(KubeConfig.Load(kubeconfig).Resolve(), team, silent);
        await StoreAsync(cluster, $"spec: {{{node}{Containers}}}", status);

        Assert.Contains(cause, (await RunAsync(Team, "status")).Output);
        Assert.Contains(cause, await OverviewAsync(Team));

        // Below its summary, it prints the whole status.
        var description = (await RunAsync(Admin, "describe", "pod", "p", "-n", team)).Output;
        Assert.Contains(cause, description[..description.IndexOf("Namespace:", StringComparison.Ordinal)]);
        Assert.Contains(cause, await FailureOfDeployAsync(cluster));
        await FollowJobUntilAsync(cause, ["-n", team, "--kubeconfig", kubeconfig]);
    }

    private static async Task StoreAsync(Cluster cluster, string spec, string status)
    {
        var stop = TestContext.Current.CancellationToken;
        var labels = $"labels: {{{JobMarkers.NameLabel}: train, {AppVersion.AppLabel}: shop, "
            + $"{AppVersion.ProcessLabel}: release}}";
        var job = await CreateAsync(
            Job.Resource, $"metadata: {{name: train, {labels}}}, spec: {{template: {{{spec}}}}}");
        var owner = $"{{apiVersion: batch/v1, kind: Job, name: train, controller: true, uid: '{job.Uid}'}}";
        var pod = await CreateAsync(Pod.Resource, $"metadata: {{name: p, {labels}, ownerReferences: [{owner}], "
            + $"annotations: {{batch.kubernetes.io/job-completion-index: '0'}}}}, {spec}");
        await cluster.Client.MergePatchAsync(pod.Key, TestPipeline.Parse($"status: {{{status}}}"), stop, "status");

        Task<ResourceObject> CreateAsync(ResourceDescriptor kind, string members) => cluster.Client.CreateAsync(
            kind, cluster.Namespace, JsonBytes.Of(TestPipeline.Parse(members)), WriteQuery.Default, stop);
    }

    // What the planner of apps reports of a migration's pod.
    private static async Task<string?> FailureOfDeployAsync(Cluster cluster)
    {
        var pod = await cluster.Client.GetAsync<Pod>(cluster.Namespace, "p", TestContext.Current.CancellationToken);
        return ProcessState.FailureOf(pod, Procfile.Release) ?? ProcessState.WaitingReasonOf(pod, Procfile.Release);
    }

    // `job run` follows its job in the same way.
    private static async Task FollowJobUntilAsync(string cause, string[] options)
    {
        using var stop = TestTimeout.CreateSource();
        var printed = new StringWriter();
        var error = TextWriter.Synchronized(printed);
        var terminal = new Terminal(TextWriter.Null, error, TextReader.Null);
        var following = CommandTree.RunAsync(
            CommandTree.Create(terminal), ["job", "logs", "-f", "train", .. options], terminal, stop.Token);
        await Eventually.UntilAsync(() => following.IsCompleted || Printed().Contains(cause), Printed);
        await stop.CancelAsync();
        await following;
        Assert.Contains(cause, Printed());

        string Printed()
        {
            lock (error) return printed.ToString();
        }
    }
}
