using System.Diagnostics;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>Runs the introductory Kubernetes tutorials with kubectl and a real nginx on several hosts.</summary>
[Trait("Runs", "Alone")]
public sealed class TutorialTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string CountBackends = "for i in $(seq 30); do curl -sm 2 any; done | cut -d. -f1 | sort -u | wc -l";

    private const string ExposeStores =
        "expose service store --name=any --type=NodePort -o jsonpath={.spec.ports[0].nodePort}";

    // The time stated in the README. A Service needs only the first 8 seconds, after which the node is marked
    // unreachable.
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(20);

    private readonly MachinePool _pool = new() { NodeGracePeriod = "8s" };
    private Kubectl _kubectl = null!;
    private string _client = "";

    public async ValueTask DisposeAsync()
    {
        output.WriteLine(_pool.Output);
        if (TestContext.Current.TestState?.Result == TestResult.Failed)
        {
            output.WriteLine((await _kubectl.RunAsync("events", "--types=Warning")).Output);
        }

        await _pool.DisposeAsync();
    }

    [SlowFact]
    public async Task Services_resolve_across_hosts_and_survive_the_loss_of_one()
    {
        await StartAsync(TestImage.FindBinary("iptables-nft") is null ? "usual" : "firewall", "usual", "usual");
        await ApplyAsync("from-machine.yaml");
        await DeployAsync();
        await KeepNamesAndDisksAsync();
        await UntilAsync("logs from-machine", "store-0.store");
        await TypeAsync("wait --for=condition=complete job/fetch");
        Assert.Equal("version 1\n", await TypeAsync("logs job/fetch -c fetch"));
        await ReachIntoPodsAsync();
        await LoseMachineAsync();
    }

    [SlowFact]
    public async Task Every_kubectl_from_1_27_on_can_exec_attach_and_forward_ports()
    {
        var programs = await Task.WhenAll(Enumerable.Range(27, 7)
            .Select(minor => Kubectl.FindAsync($"1.{minor}", _pool.KubeConfig, _pool.Scratch)));
        await StartAsync("usual");
        await UntilAsync("get pod store-0", "1/1");
        foreach (var kubectl in programs) await ReachIntoPodsAsync(kubectl, "store-0");
    }

    [SlowFact]
    public async Task A_host_with_containerd_joins_and_its_containers_survive_agent_and_containerd_restarts()
    {
        Assert.SkipUnless(TestImage.FindBinary("containerd") is not null && File.Exists("/usr/lib/cni/ptp"),
            "containerd or containernetworking-plugins is not installed");
        await StartAsync("containerd", "usual");
        await ApplyAsync("containerd.yaml");
        await ReachBothStoresAsync();
        var store = await TypeAsync("get pods -l app=store --field-selector spec.nodeName=machine-1 -o name");
        await ReachIntoPodsAsync(_kubectl, store.Trim()["pod/".Length..]);
        Assert.Equal("300000\n",
            await _kubectl.OkWithInputAsync(new('x', 300_000), "exec", "-i", _client, "--", "wc", "-c"));
        Assert.Equal(3, (await _kubectl.RunAsync("exec", _client, "--", "sh", "-c", "exit 3")).ExitCode);
        await UntilAsync("get pod greedy -o yaml", "OOMKilled");
        await UntilAsync("get pod walled -o yaml", "no runtime for");
        await UntilAsync("get pod strict", "1/1");
        Assert.Contains("strict", await TypeAsync("top pod strict"));

        await _pool.OnAsync("machine-1", "kill -9 $(cat agent.pid containerd.pid)");
        await UntilClientSeesAsync("curl -sm 5 'store-[0-1].store' | wc -l", "2\n");
        await UntilAsync("exec strict -- sh /settings", "told");
        await UntilAsync("get pod strict -o yaml", "exitCode: 7");
        Assert.Equal("101\n102 7\nCapBnd:\t0000000000001000\nNoNewPrivs:\t1\nSeccomp:\t2\nread-only\nbye\n",
            await TypeAsync("logs strict"));

        await TypeAsync("delete daemonsets,statefulsets,jobs,pods --all --grace-period=1");
        await Eventually.BecomesAsync(
            () => _pool.OnAsync("machine-1", "ls pods; ctr -n k8s.io containers list -q && echo nothing else"),
            left => left == "nothing else\n");
    }

    [SlowFact]
    public async Task A_host_without_nf_tables_and_disk_joins_and_reports_what_it_lacks()
    {
        Assert.SkipWhen(TestImage.FindBinary("python3") is null, "python3 is not installed");
        await StartAsync("poor", "usual");
        await ReachBothStoresAsync();
        await UntilClientSeesAsync("echo kept > /f; cat /f /deleted", "kept\n");
        foreach (var words in (string[])["has no nf_tables", "are kept in memory"])
        {
            await UntilAsync("describe node machine-1", words);
            await UntilAsync($"describe {_client}", words);
        }

        await _pool.OnAsync("machine-1", "kill -9 $(cat agent.pid)");
        await UntilClientSeesAsync(CountBackends, "2\n");
    }

    [SlowFact]
    public async Task Hosts_without_networking_root_or_containerd_report_it()
    {
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await _pool.StartAsync("without-networks", "without-root", "without-containerd");
        await ApplyAsync("tutorial.yaml");
        string[] sentences = ["Pods share the host's network", "started without root", "containerd is not responding"];
        foreach (var (index, words) in sentences.Index())
        {
            await UntilAsync($"describe node machine-{index + 1}", words);
            await UntilAsync("get events", words);
        }

        await UntilAsync("get pods -l app=client --field-selector spec.nodeName=machine-1", "Running");

        // Its command is not run on the host instead.
        await UntilAsync("get pods -l app=client --field-selector spec.nodeName=machine-2 -o json",
            "annotate the pod with controlplane.dev/runtime: process");
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "rolling-update")]
    public async Task A_rolling_update_with_custom_CIDRs_drops_no_requests()
    {
        // Each host gets a different one of the two pod ranges, and the first host has a firewall.
        _pool.ServerFlags = " --cluster-cidr 172.20.0.0/26,172.21.0.0/26 --node-cidr-mask-size 26"
            + " --service-cluster-ip-range 172.30.0.0/24";
        await StartAsync(TestImage.FindBinary("iptables-nft") is null ? "usual" : "firewall", "usual");
        await ReachBothStoresAsync();
        await UntilClientSeesAsync("curl -skm 5 -o /dev/null -w '%{remote_ip}' https://kubernetes", "172.30.0.1");
        await ApplyAsync("rolling.yaml");
        await TypeAsync("rollout status deployment/web");
        await UntilClientSeesAsync("curl -sm 5 web", "version 1\n");

        await using var load = _kubectl.Start("exec", _client, "--", "sh", "-c",
            "until [ -e /stop ]; do curl -sSfm 20 -H 'Connection: close' 'web/?[1-20]' 2>&1; done; echo stopped");
        await load.WaitForLineAsync("version 1");
        await TypeAsync("set image deployment/web nginx=nginx:2");
        await TypeAsync("rollout status deployment/web");
        await Eventually.BecomesAsync(() => TypeAsync("get pods -l app=web -o name"),
            pods => pods.Count(letter => letter == '\n') == 3);
        await _kubectl.OkAsync("exec", _client, "--", "sh", "-c", ": > /stop");
        await load.WaitForLineAsync("stopped");
        var lines = load.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        output.WriteLine($"{lines.Length - 1} requests");
        Assert.Equal(["version 1", "version 2", "stopped"], lines.Distinct());
    }

    private async Task StartAsync(params string[] kinds)
    {
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await _pool.StartAsync(kinds);
        await ApplyAsync("tutorial.yaml");
        await UntilAsync("get daemonset client -o jsonpath={.status.numberReady}", $"{kinds.Length}");
        _client = (await TypeAsync("get pods -l app=client --field-selector spec.nodeName=machine-1 -o name")).Trim();
    }

    private async Task ReachBothStoresAsync()
    {
        var port = await TypeAsync(ExposeStores);
        await UntilClientSeesAsync("RES_OPTIONS=use-vc curl -sm 20 'store-[0-1].store/large' | wc -c", "6000000\n");
        await UntilClientSeesAsync(CountBackends, "2\n");
        for (var i = 0; i < 10; i++) Assert.StartsWith("store-", await FetchAsync($"{_pool.AddressOf(1)}:{port}"));
    }

    private async Task DeployAsync()
    {
        await TypeAsync("create deployment web --image=nginx --replicas=3");
        await TypeAsync("expose deployment web --port=80");
        await TypeAsync("rollout status deployment/web");
        await UntilClientSeesAsync("curl -sm 5 web", "version 1\n");
        await Eventually.BecomesAsync(() => TypeAsync("logs -l app=web"), log => log.Contains("GET / "));
        await TypeAsync("scale deployment web --replicas=4");
        await TypeAsync("set image deployment/web nginx=nginx:2");
        await TypeAsync("rollout status deployment/web");
        await UntilClientSeesAsync("curl -sm 5 web.default.svc.cluster.local", "version 2\n");
        await TypeAsync("rollout undo deployment/web");
        await TypeAsync("rollout status deployment/web");
        await TypeAsync("create service externalname site --external-name web.default.svc.cluster.local");
        await UntilClientSeesAsync("RES_OPTIONS=use-vc curl -sm 5 site", "version 1\n");
    }

    private async Task KeepNamesAndDisksAsync()
    {
        static string Start(int pod) => $"store-{pod}.store.default.svc.cluster.local\n";
        await TypeAsync("rollout status statefulset/store");
        await UntilClientSeesAsync("curl -sm 5 'store-[0-2].store'", Start(0) + Start(1) + Start(2));
        await UntilClientSeesAsync("curl -sm 20 'store-[0-2].store/large' | wc -c", "9000000\n");
        await TypeAsync("delete pod store-1");
        await UntilClientSeesAsync("curl -sm 5 store-1.store", Start(1) + Start(1));
    }

    private async Task ReachIntoPodsAsync()
    {
        await UseTerminalAsync(_kubectl, "run shell -it --rm --image=tools -- sh");
        Assert.StartsWith("5\n", await _kubectl.OkWithInputAsync(
            "typed", "run count -i --rm --restart=Never --image=tools -- wc -c".Split(' ')));
        await ReachIntoPodsAsync(_kubectl, "store-2");
    }

    private async Task ReachIntoPodsAsync(Kubectl kubectl, string store)
    {
        await UseTerminalAsync(kubectl, $"exec -it {_client} -- sh");
        // Keep stdin open, because containerd closes the output when the input ends.
        await using var debug = kubectl.Start($"debug {store} -i --image=tools --target=nginx -- sh".Split(' '));
        // Attach replays nothing, so keep printing while the output is being connected.
        debug.WriteLine(
            "for i in 1 2 3; do echo $(cat /proc/1/comm) serves $(curl -s localhost); sleep 1; done; exit");
        await debug.WaitForLineAsync($"nginx serves {store}.store");
        await using var forward = kubectl.Start("port-forward", store, ":80");
        var line = await forward.WaitForLineAsync("Forwarding from 127.0.0.1:");
        Assert.StartsWith(store, await FetchAsync(line.Split(' ')[2]));
    }

    private static async Task UseTerminalAsync(Kubectl kubectl, string command)
    {
        await using var terminal = kubectl.StartAtTerminal(command);
        terminal.WriteLine("test -t 0 && echo terminal $((6 * 7)); exit");
        await terminal.WaitForLineAsync("terminal 42");
    }

    private async Task LoseMachineAsync()
    {
        var port = await TypeAsync(ExposeStores);
        await UntilClientSeesAsync(CountBackends, "3\n");

        var clock = Stopwatch.StartNew();
        _pool.CutPower("machine-3");
        var wholeAfter = TimeSpan.Zero;
        await Eventually.BecomesAsync(() =>
        {
            wholeAfter = clock.Elapsed;
            return _kubectl.RunAsync("exec", _client, "--", "sh", "-c",
                "for i in $(seq 40); do curl -sm 1 any >/dev/null || exit; done; echo all");
        }, run => run.Output == "all\n");
        Assert.InRange(wholeAfter, TimeSpan.Zero, RecoveryTime);
        output.WriteLine($"{clock.Elapsed.TotalSeconds:0.0} s from the machine's death to 40 answers in a row");
        await UntilClientSeesAsync(CountBackends, "2\n");
        for (var i = 0; i < 10; i++) Assert.StartsWith("store-", await FetchAsync($"{_pool.AddressOf(1)}:{port}"));
    }

    private static async Task<string> FetchAsync(string address)
    {
        using var browser = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = TestTimeout.Value };
        return await browser.GetStringAsync($"http://{address}");
    }

    private async Task<string> TypeAsync(string command)
    {
        var response = await _kubectl.OkAsync(command.Split(' '));
        output.WriteLine($"$ kubectl {command}\n{response.TrimEnd()}");
        return response;
    }

    private Task<string> ApplyAsync(string file) =>
        _kubectl.OkAsync("apply", "-f", Path.Combine(AppContext.BaseDirectory, "Machines", file));

    private async Task UntilAsync(string command, string words)
    {
        var run = await Eventually.BecomesAsync(
            () => _kubectl.RunAsync(command.Split(' ')), run => run.Output.Contains(words));
        output.WriteLine($"$ kubectl {command}\n{run.Output.Split('\n').First(line => line.Contains(words))}");
    }

    private async Task UntilClientSeesAsync(string script, string wanted)
    {
        await Eventually.BecomesAsync(
            () => _kubectl.RunAsync("exec", _client, "--", "sh", "-c", script), run => run.Output == wanted);
        output.WriteLine($"client$ {script}\n{wanted.TrimEnd()}");
    }
}
