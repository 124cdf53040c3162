using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Cli.Setup;

/// <summary>
/// The process of the <see cref="UpgradeUnit"/>. It upgrades the agent and restarts the ingress proxy, each once the
/// other hosts allow that. It never touches the server, and exits at the first failure.
/// </summary>
internal sealed class UpgradeFinisher(SetupRequest request, Terminal terminal)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(2);

    private readonly HostBinary _binary = HostBinary.OfProcess();
    private string? _lastWait;

    public async Task RunAsync(CancellationToken stop)
    {
        // The hash is read now, before a rollback can replace the file.
        terminal.Out.WriteLine($"Finishing the upgrade to {Product.Version}, with the binary {_binary.Hash[..12]}");
        await Poll.UntilAsync(
            () => StepAsync(stop), IsDone, PollInterval, Timeout.InfiniteTimeSpan, TimeProvider.System, stop);

        bool IsDone(string? wait)
        {
            if (wait is not null && wait != _lastWait) terminal.Out.WriteLine($"Waiting, because {wait}");
            _lastWait = wait;
            return wait is null;
        }
    }

    /// <returns>Why it has to wait, or null if the unit has ended.</returns>
    private async Task<string?> StepAsync(CancellationToken stop)
    {
        if (SetupState.Find() is not { } host || host.Server?.Binary != _binary.Hash)
        {
            return await EndAsync("The server runs another binary now, so nothing is upgraded");
        }

        using var local = Connect(host);
        var turn = new UpgradeTurn(local.Client, host.Name);
        var isAgentDue = HostService.OfAgent(host, _binary).IsUpgrade;
        try
        {
            var steps = new UpgradeSteps(local, KnownServerViews.Silent);
            if (await steps.FindOlderMemberAsync(stop) is { } older) return older;
            if (!isAgentDue)
            {
                await turn.ReleaseAsync(stop);
                var isDone = host.IngressOutdatedSince is not { } since || await steps.RestartIngressAsync(since, stop);
                return isDone ? await EndAsync($"{host.Name} is upgraded") : "a node of the ingress is not upgraded";
            }

            if (await turn.AcquireAsync(stop) is { } holder) return $"{holder} has not finished upgrading its agent";
        }
        catch (Exception outage) when (outage is IOException or ApiException)
        {
            return $"the server does not respond: {outage.Message}";
        }

        return await UpgradeAgentAsync(host, local, turn, stop);
    }

    private async Task<string> UpgradeAgentAsync(
        SetupState host, Cluster local, UpgradeTurn turn, CancellationToken stop)
    {
        using var exclusive = SetupLock.AcquireOrNull();

        // A rollback that was interrupted has replaced the binary, but not recorded that.
        var isIntact = exclusive is not null && SetupState.Find() == host && host.Server!.Settings.Length > 0
            && HostBinary.OfProcess().Hash == _binary.Hash;
        if (!isIntact)
        {
            await turn.ReleaseAsync(stop);
            return "another run of `setup` has not finished on this host";
        }

        await new HostSetup(request, terminal).FinishUpgradeAsync(host, local, stop);
        return "the ingress proxy is next";
    }

    private static Cluster Connect(SetupState host)
    {
        var admin = KubeConfig.Load(SetupState.AdminKubeConfigPath).Resolve();
        return new Cluster(admin with { Servers = [host.ApiUrl] }, null, KnownServerViews.Silent);
    }

    private async Task<string?> EndAsync(string outcome)
    {
        using var exclusive = SetupLock.AcquireOrNull();
        if (exclusive is null) return "another run of `setup` has not finished on this host";
        if (SetupState.Find() is { IngressOutdatedSince: not null } host && host.Server?.Binary == _binary.Hash)
        {
            (host with { IngressOutdatedSince = null }).Save();
        }

        await UpgradeUnit.RemoveAsync();
        terminal.Out.WriteLine(outcome);
        return null;
    }
}
