using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Cli;
using ControlPlane.Commands.Membership;
using ControlPlane.Server.Messages;

namespace ControlPlane.Commands.Access;

/// <summary>
/// Drives a key rotation. The cluster works after each step, so an interrupted command can simply be repeated.
/// </summary>
internal sealed class KeysApi(Cluster cluster, Terminal terminal, CancellationToken cancellationToken)
{
    private const int NamesShownMax = 10;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan GraceMax = TimeSpan.FromDays(1);

    public IReadOnlyList<Uri> Servers => cluster.Connection.Config.Servers;

    public async Task<JsonObject> SendAsync(string action, JsonObject body)
    {
        try
        {
            return await MemberApi.SendAsync(
                cluster, terminal, HttpMethod.Post, $"keys/{action}", body, cancellationToken);
        }
        catch (ApiException missing) when (missing.Status.Code is 404 or 501)
        {
            throw new CommandException("the server is too old for `controlplane keys`; upgrade all servers first");
        }
    }

    public async Task RotateAsync(string[] kinds, bool force, TimeSpan timeout)
    {
        var request = StepAfter(await WaitForServersAsync(force, timeout), force);
        request.SetTexts("kinds", kinds);
        var prepared = await SendAsync("prepare", request);
        await WaitForServersAsync(force, timeout);
        await SendAsync("activate", StepAfter(prepared, force));
        var status = await WaitForServersAsync(force, timeout);
        if (kinds.Contains("encryption"))
        {
            await WaitAsync("servers to re-encrypt their data", now => Lagging(now, "encrypted", force), timeout,
                "They continue in the background; see their logs and `controlplane keys status`");
            terminal.Out.WriteLine($"Secrets are encrypted with key {status.Text("encryptionKey")}");
        }

        foreach (var server in Lagging(status, "current", skipsUnreachable: false))
        {
            terminal.Error.WriteLine($"warning: server {server} is unreachable, and does not have the new keys");
        }

        terminal.Out.WriteLine("The new keys are in use. Next:");
        if (kinds.Contains("ca")) terminal.Out.WriteLine("  controlplane keys kubeconfig FILE   # each administrator");
        if (status.Text("phase") == "activated")
        {
            terminal.Out.WriteLine("  controlplane user add NAME …        # each user");
            terminal.Out.WriteLine("  controlplane keys retire            # rejects the old credentials");
        }

        terminal.Out.WriteLine("  back up a server's pki/ and key file; the directory from `init` is now outdated");
    }

    public async Task RetireAsync(bool force, TimeSpan grace, TimeSpan timeout)
    {
        if (grace > GraceMax) throw new UsageException("--grace is at most 24h; run the command later instead");
        var request = StepAfter(await WaitForServersAsync(force, timeout), force);
        request["dryRun"] = true;
        await SendAsync("retire", request);
        await WaitAsync("nodes to switch to the new keys", status => force ? [] : status.Texts("pendingNodes"), timeout,
            "Start or upgrade their agents, delete the nodes, or use --force");
        terminal.Error.WriteLine($"waiting {grace.TotalSeconds:0} s for pods to read their new tokens (--grace)");
        await Task.Delay(grace, cancellationToken);
        request.Remove("dryRun");
        await SendAsync("retire", request);
        await WaitForServersAsync(force, timeout);
        terminal.Out.WriteLine("The old keys are retired, and their certificates and tokens are rejected.");
    }

    private static JsonObject StepAfter(JsonObject status, bool force) =>
        new() { ["version"] = status.Text("version"), ["force"] = force };

    private static List<string> Lagging(JsonObject status, string condition, bool skipsUnreachable) =>
    [
        .. status.Items("servers")
            .Where(server => server.Flag(condition) != true && (!skipsUnreachable || server.Flag("reachable") == true))
            .Select(server => server.Text("name")),
    ];

    private Task<JsonObject> WaitForServersAsync(bool force, TimeSpan timeout) => WaitAsync(
        "servers to confirm the keys", status => Lagging(status, "current", force), timeout,
        "Start or upgrade them, or check their logs; --force skips unreachable servers");

    private async Task<JsonObject> WaitAsync(
        string what, Func<JsonObject, List<string>> pendingIn, TimeSpan timeout, string remedy)
    {
        var started = TimeProvider.System.GetTimestamp();
        for (var shown = ""; ; await Task.Delay(PollInterval, cancellationToken))
        {
            var status = await SendAsync("status", []);
            var pending = pendingIn(status);
            if (pending.Count == 0) return status;
            var text = $"waiting for {what}: {string.Join(", ", pending.Take(NamesShownMax))}"
                + (pending.Count > NamesShownMax ? $" and {pending.Count - NamesShownMax} more" : "");
            var elapsed = TimeProvider.System.GetElapsedTime(started);
            if (elapsed > timeout) throw new CommandException($"timed out {text}. {remedy}");
            if (elapsed > QuietTime && text != shown) terminal.Error.WriteLine(shown = text);
        }
    }
}
