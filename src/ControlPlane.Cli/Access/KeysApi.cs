using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Access;

/// <summary>
/// Drives a key rotation. The cluster works after each step, so an interrupted command can simply be repeated.
/// </summary>
internal sealed class KeysApi(Cluster cluster, Terminal terminal, CancellationToken cancellationToken)
{
    private const int NamesShownMax = 10;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan GraceMax = TimeSpan.FromDays(1);

    public IReadOnlyList<Uri> Servers => cluster.ServersForKubeConfig;

    public async Task<T> CallAsync<T>(string action, KeysRequest request) =>
        AdministrationBodies.ReadResponse<T>(await SendAsync(action, request));

    public async Task<JsonObject> SendAsync(string action, KeysRequest request)
    {
        var body = AdministrationBodies.ToDocument(request);
        return await MemberApi.SendAsync(cluster, terminal, HttpMethod.Post, $"keys/{action}", body, cancellationToken);
    }

    public async Task RotateAsync(string[] kinds, bool force, TimeSpan timeout)
    {
        var request = StepAfter(await WaitForServersAsync(force, timeout), force);
        var prepared = await CallAsync<KeysStatus>("prepare", request with { Kinds = kinds });
        await WaitForServersAsync(force, timeout);
        await SendAsync("activate", StepAfter(prepared, force));
        var status = await WaitForServersAsync(force, timeout);
        if (kinds.Contains("encryption"))
        {
            await WaitAsync("servers to re-encrypt their data",
                now => Lagging(now, one => one.Encrypted, force), timeout,
                "They continue in the background; see their logs and `controlplane keys status`");
            terminal.Out.WriteLine($"Secrets are encrypted with key {status.EncryptionKey}");
        }

        foreach (var server in Lagging(status, one => one.Current, skipsUnreachable: false))
        {
            terminal.Error.WriteLine($"warning: server {server} is unreachable, and does not have the new keys");
        }

        terminal.Out.WriteLine("The new keys are in use. Next:");
        if (kinds.Contains("ca")) terminal.Out.WriteLine("  controlplane keys kubeconfig FILE   # each administrator");
        if (status.Phase == KeysStatus.Activated)
        {
            terminal.Out.WriteLine("  controlplane user add NAME …        # each user");
            terminal.Out.WriteLine("  controlplane keys retire            # rejects the old credentials");
        }

        terminal.Out.WriteLine("  back up a server's pki/ and key file; the directory from `init` is now outdated");
    }

    public async Task RetireAsync(bool force, TimeSpan grace, TimeSpan timeout)
    {
        if (grace > GraceMax) throw new InputException("--grace is at most 24h; run the command later instead");
        var request = StepAfter(await WaitForServersAsync(force, timeout), force);
        await SendAsync("retire", request with { DryRun = true });
        await WaitAsync("nodes to switch to the new keys", status => force ? [] : status.PendingNodes, timeout,
            "Start or upgrade their agents, delete the nodes, or use --force");
        terminal.Error.WriteLine($"waiting {grace.TotalSeconds:0} s for pods to read their new tokens (--grace)");
        await Task.Delay(grace, cancellationToken);
        await SendAsync("retire", request);
        await WaitForServersAsync(force, timeout);
        terminal.Out.WriteLine("The old keys are retired, and their certificates and tokens are rejected.");
    }

    /// <summary>Prints what follows the line that announces a revocation.</summary>
    public void Report(RevocationResult result)
    {
        foreach (var server in result.PendingServers)
        {
            terminal.Error.WriteLine($"warning: server {server} has not confirmed this. It enforces the "
                + "revocation once it is connected and upgraded");
        }

        if (result.IsOwn)
        {
            terminal.Out.WriteLine("That includes yours. Each server has a valid kubeconfig in its data "
                + "directory, and the same certificate in pki/admin.crt and pki/admin.key.");
        }
    }

    private static KeysRequest StepAfter(KeysStatus status, bool force) => new(status.Version, force);

    private static List<string> Lagging(KeysStatus status, Func<ServerKeys, bool> isDone, bool skipsUnreachable) =>
    [
        .. status.Servers.Where(server => !isDone(server) && (!skipsUnreachable || server.Reachable))
            .Select(server => server.Name),
    ];

    private Task<KeysStatus> WaitForServersAsync(bool force, TimeSpan timeout) => WaitAsync(
        "servers to confirm the keys", status => Lagging(status, one => one.Current, force), timeout,
        "Start or upgrade them, or check their logs; --force skips unreachable servers");

    private async Task<KeysStatus> WaitAsync(
        string what, Func<KeysStatus, IReadOnlyList<string>> pendingIn, TimeSpan timeout, string remedy)
    {
        var started = TimeProvider.System.GetTimestamp();
        var shown = "";
        var last = await Poll.UntilAsync(() => CallAsync<KeysStatus>("status", new()), IsDone,
            PollInterval, timeout, TimeProvider.System, cancellationToken);
        return pendingIn(last) is { Count: > 0 } left
            ? throw new UserException($"timed out {Describe(left)}. {remedy}") : last;

        bool IsDone(KeysStatus status)
        {
            var pending = pendingIn(status);
            if (pending.Count == 0) return true;
            var isOverdue = TimeProvider.System.GetElapsedTime(started) > QuietTime;
            if (isOverdue && Describe(pending) != shown) terminal.Error.WriteLine(shown = Describe(pending));
            return false;
        }

        string Describe(IReadOnlyList<string> pending) =>
            $"waiting for {what}: {string.Join(", ", pending.Take(NamesShownMax))}"
            + (pending.Count > NamesShownMax ? $" and {pending.Count - NamesShownMax} more" : "");
    }
}
