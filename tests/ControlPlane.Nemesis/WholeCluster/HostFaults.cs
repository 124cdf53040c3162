using System.Diagnostics;
using System.Text;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Nemesis.Network;

namespace ControlPlane.Nemesis.WholeCluster;

/// <summary>Powers an agent's host off, fences it, waits for its pods' replacements, and boots it.</summary>
/// <param name="api">The proxies in front of the servers' API ports.</param>
internal sealed class HostFaults(
    Members hosts, MemberNetwork api, Group group, IResourceClient client, ClusterWorkload workload, PodEvidence pods)
{
    /// <summary>The namespace of the singletons, their Jobs and the API callers.</summary>
    public const string Namespace = "hosts";

    private const string Fence =
        """{"taints":[{"key":"node.kubernetes.io/out-of-service","value":"nodeshutdown","effect":"NoExecute"}]}""";

    private static readonly string[] Singletons = ["one", "recreate"];

    private int _round;

    public IEnumerable<int> Agents => Enumerable.Range(0, hosts.Count).Skip(hosts.FirstCount);

    /// <summary>Creates the workloads with only one schedulable node, so that both singletons start there.</summary>
    public Task CreateWorkloadsAsync() => OnlyOnAsync(NameOf(hosts.FirstCount), workload.CreateAsync, Singletons);

    public async Task RunAsync()
    {
        var node = pods.NodeOf(Singletons[0]);
        var job = $"pay-{_round}";
        var agent = Agents.Single(one => NameOf(one) == node);

        // Every other boot is cut off from the servers, starting with the first.
        var isCutOff = _round++ % 2 == 0;
        await OnlyOnAsync(node, () => workload.CreateAsync(JobOf(job)), job);
        group.Log($"Power off and fence {node}");
        await PowerOffAsync(agent);
        await PatchNodeAsync(node, Fence);
        await File.WriteAllTextAsync(Path.Combine(pods.DirectoryPath, $"{job}.go"), "");
        await Waiting.UntilAsync(async () =>
            Array.Find(Singletons, app => pods.NodeOf(app) == node) is { } left ? $"{left} was not replaced"
            : (await ClusterWorkload.TryAsync(token => client.GetAsync(new(Job.Resource, Namespace, job), token)))
                ?.ToDocument().Number("status", "succeeded") == 1 ? null : $"{job} has not completed");
        await File.WriteAllTextAsync(Path.Combine(pods.DirectoryPath, $"{job}.done"), "");

        group.Log($"Boot {node}{(isCutOff ? ", cut off from the servers" : "")}");
        if (isCutOff) new MemberPairs(api, [.. Enumerable.Range(0, hosts.Count)]).Around(agent, link => link.Cut());
        hosts.Start(agent);
        await Waiting.UntilAsync(() =>
        {
            pods.RequireNoViolation();
            var hasDecided = hosts.OutputOf(agent).Contains(isCutOff ? "must not run twice" : "Ready: ");
            return Task.FromResult(hasDecided ? null : $"{node} has not decided about its pods");
        });
        api.Heal();
        await PatchNodeAsync(node, """{"taints":null}""");
    }

    /// <summary>Kills an agent and every process of its pods, so that none of them records its end.</summary>
    public async Task PowerOffAsync(int agent)
    {
        await hosts.KillAsync(agent);

        // The command line of a shim has the path of its run. Shims that have just been started have no PID file yet.
        var runs = Path.Combine(hosts.Layout.Scratch[NameOf(agent)], "pods") + "/";
        foreach (var process in Process.GetProcesses())
        {
            try
            {
                if (File.ReadAllText($"/proc/{process.Id}/cmdline").Contains(runs)) process.Kill(true);
            }
            catch (IOException)
            {
                // The process has exited.
                continue;
            }
            finally
            {
                process.Dispose();
            }
        }
    }

    private async Task OnlyOnAsync(string node, Func<Task> create, params string[] apps)
    {
        var others = Agents.Select(NameOf).Where(other => other != node).ToList();
        foreach (var other in others) await PatchNodeAsync(other, """{"unschedulable":true}""");
        await create();
        await Waiting.UntilAsync(() => Task.FromResult(
            Array.Find(apps, app => pods.NodeOf(app) == "") is { } app ? $"{app} has not started" : null));
        foreach (var other in others) await PatchNodeAsync(other, """{"unschedulable":null}""");
    }

    private Task PatchNodeAsync(string node, string spec) => Waiting.UntilAsync(async () =>
        await ClusterWorkload.TryAsync(token => client.PatchAsync(new(Node.Resource, null, node), null, PatchKind.Merge,
            Encoding.UTF8.GetBytes($"{{\"spec\":{spec}}}"), new(), token)) is null ? "writes fail" : null);

    private string NameOf(int agent) => ClusterTarget.NameOf(hosts.Layout, agent);

    // It runs until its .go file exists, which is only after the first pod has lost power.
    private string JobOf(string name) => $$$"""
        kind: Job
        metadata: {name: {{{name}}}, namespace: {{{Namespace}}} }
        spec:
          podReplacementPolicy: Failed
          template:
            spec:
              restartPolicy: OnFailure
              volumes: [{name: evidence, hostPath: {path: {{{pods.DirectoryPath}}} }}]
              containers:
              - name: main
                image: none
                volumeMounts: [{name: evidence, mountPath: /tmp/out}]
                command:
                - sh
                - -c
                - |
                  cd /tmp/out
                  [ ! -e {{{name}}}.done ] || echo "completed Job {{{name}}} ran again on $NODE" >>violations
                  echo $NODE >{{{name}}}.node
                  until [ -e {{{name}}}.go ]; do sleep 0.2; done
                env:
                - name: NODE
                  valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        """;
}
