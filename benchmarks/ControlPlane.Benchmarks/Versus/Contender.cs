using System.Net;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Versus;

/// <summary>A control plane on loopback, with a store, an API server, controllers and a scheduler.</summary>
/// <remarks>The nodes of the benchmark have no agents, so neither contender may mark them unreachable.</remarks>
internal sealed class Contender : IAsyncDisposable
{
    public const int ClientCount = 64;

    private static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(2);

    private readonly Scratch _scratch = new();
    private readonly int _port = Scratch.FreePorts(1)[0];
    private readonly List<BinaryProcess> _processes = [];
    private string? _token;

    public bool IsKubernetes { get; private set; }

    private string Url => $"https://127.0.0.1:{_port}";

    public async Task StartControlPlaneAsync()
    {
        await Start(BinaryProcess.BinaryPath,
                $"server --name s --data s --listen 127.0.0.1:{_port} --node-monitor-grace-period 1h")
            .WaitForLineAsync("Ready: ");
        await LogInAsync();
    }

    /// <param name="directory">Contains kube-apiserver, kube-controller-manager and kube-scheduler.</param>
    public async Task StartKubernetesAsync(string directory)
    {
        IsKubernetes = true;
        await BinaryProcess.RunAsync(
            BinaryProcess.BinaryPath, _scratch.DirectoryPath, null, ["init", "--data", "s", "--hosts", "127.0.0.1"]);
        File.WriteAllText(
            _scratch["kubeconfig"], File.ReadAllText(_scratch["s/kubeconfig"]).Replace(":6443", $":{_port}"));
        var etcd = await EtcdServer.StartAsync(_scratch["etcd"]);
        _processes.Add(etcd.Process!);
        await Start($"{directory}/kube-apiserver", $"""
            --etcd-servers={etcd.Url} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port={_port}
            --endpoint-reconciler-type=none --service-cluster-ip-range=10.96.0.0/16 --authorization-mode=Node,RBAC
            --tls-cert-file=s/pki/server.crt --tls-private-key-file=s/pki/server.key --client-ca-file=s/pki/ca.crt
            --service-account-key-file=s/pki/server.crt --service-account-signing-key-file=s/pki/server.key
            --service-account-issuer=https://kubernetes.default.svc --disable-admission-plugins=TaintNodesByCondition
            """).WaitForLineAsync("Serving securely");
        await WaitForAsync("/readyz");
        // With the default of 50 requests a second, the scheduler would measure its own rate limit.
        const string Client =
            "--kubeconfig=kubeconfig --secure-port=0 --leader-elect=false --kube-api-qps=5000 --kube-api-burst=5000";
        Start($"{directory}/kube-scheduler", Client);
        Start($"{directory}/kube-controller-manager", $"{Client} --controllers=*,-nodelifecycle,-ttl"
            + " --root-ca-file=s/pki/ca.crt --service-account-private-key-file=s/pki/server.key");
        await LogInAsync();
    }

    /// <summary>Opens connections that use the ServiceAccount's token.</summary>
    public ApiConnection Connect() => new(Url, _scratch["s/pki"], ClientCount + 2, connectSecondsMax: 30, _token);

    public TimeSpan ProcessorTime() => new(_processes.Sum(process => process.ProcessorTime().Ticks));

    public double ResidentMebibytes() => _processes.Sum(process => process.ResidentBytes()) / 1048576.0;

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _processes)
        {
            if (!process.HasExited) process.KillHard();
            await process.DisposeAsync();
        }

        _scratch.Dispose();
    }

    private BinaryProcess Start(string program, string arguments)
    {
        _processes.Add(BinaryProcess.Start(program, _scratch.DirectoryPath, null, arguments.Split(' ', '\n')));
        return _processes[^1];
    }

    private async Task LogInAsync()
    {
        // Shows that the controllers run.
        await WaitForAsync("/api/v1/namespaces/default/serviceaccounts/default");
        _token = await LoadAccount.CreateTokenAsync(Url, _scratch["s/pki"]);
        await WaitForAsync("/api/v1/nodes");
    }

    private async Task WaitForAsync(string path)
    {
        using var timeout = new CancellationTokenSource(StartTimeout);
        using var api = Connect();
        while (await api.GetStatusAsync(path, timeout.Token) != HttpStatusCode.OK) await Task.Delay(200);
    }
}
