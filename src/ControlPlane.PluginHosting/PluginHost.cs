using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.PluginHosting;

/// <summary>What the plug-in host needs from its server.</summary>
/// <param name="Server">The URL at which plug-ins reach this server.</param>
/// <param name="IssueToken">Issues a ServiceAccount token with a lifetime.</param>
/// <param name="NextKeyChange">Returns a task that completes when the cluster's keys next change.</param>
internal sealed record PluginHostOptions(
    string DataDirectory,
    Uri Server,
    Func<string> AuthorityPem,
    Func<ServiceAccount, TimeSpan, string> IssueToken,
    Func<Task> NextKeyChange)
{
    /// <summary>The directory for the plug-ins that run as the server's user.</summary>
    public string Directory => Path.GetFullPath(Path.Combine(DataDirectory, "plugins"));
}

/// <summary>Runs the cluster's plug-ins on the leader, each in its own process.</summary>
internal sealed class PluginHost : IController
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);

    private readonly ControllerContext _context;
    private readonly PluginHostOptions _options;
    private readonly Informer _secrets;
    private readonly Dictionary<string, (string Identity, PluginInstance Instance)> _running = [];
    private readonly Signal _changes = new();

    // Plug-ins may have been removed under another leader, so a term starts with pruning.
    private bool _needsPruning = true;

    public PluginHost(ControllerContext context, PluginHostOptions options)
    {
        _context = context;
        _options = options;
        _secrets = context.Informers.For(Secret.Resource);
        _secrets.OnChange(change =>
        {
            if (change.Name.Namespace == PluginArchive.Namespace) _changes.Set();
        });
    }

    public string Name => "plugin-host";

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _secrets.WhenSynced(cancellationToken);
            // A killed server leaves files behind.
            await PluginSandbox.DeleteAsync(_options.Directory);
            while (true)
            {
                var isDone = await SyncAsync(cancellationToken);
                if (isDone) await _changes.WaitAsync(cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Leadership was lost. The new leader runs the plug-ins.
        }
        finally
        {
            await Task.WhenAll(_running.Values.Select(running => running.Instance.StopAsync()));
        }
    }

    /// <returns>False if the clean-up is incomplete.</returns>
    private async Task<bool> SyncAsync(CancellationToken cancellationToken)
    {
        var secrets = _secrets.Cache.InNamespace(PluginArchive.Namespace).ToList();
        var wanted = new Dictionary<string, (string Identity, PluginArchive Archive)>();
        foreach (var secret in secrets)
        {
            if (PluginArchive.Of(secret) is not { } archive) continue;
            wanted.TryAdd(archive.Name, ($"{secret.Uid} {archive.Current.Number} {archive.Current.Content}", archive));
        }

        foreach (var (name, running) in _running.ToList())
        {
            if (wanted.GetValueOrDefault(name).Identity == running.Identity) continue;
            _running.Remove(name);
            await running.Instance.StopAsync();
            _needsPruning = true;
        }

        foreach (var (name, (identity, archive)) in wanted.Where(pair => !_running.ContainsKey(pair.Key)))
        {
            _running[name] = (identity, new(archive, _options, _context));
        }

        try
        {
            if (_needsPruning)
            {
                var declared = wanted.Where(pair => pair.Value.Archive.Current.Declaration is not null);
                await PluginGrants.PruneAsync(
                    _context.Client, declared.Select(pair => pair.Key).ToHashSet(), cancellationToken);
                _needsPruning = false;
            }

            // The last flush of a removed plug-in's log can come after the command has deleted its Secrets.
            var orphans = secrets.Where(secret =>
                secret.As<Secret>() is { Type: PluginLogSegment.SecretType, Metadata.Labels: { } labels }
                && labels.TryGetValue(PluginArchive.Label, out var plugin) && !wanted.ContainsKey(plugin));
            foreach (var orphan in orphans) await _context.Client.DeleteIfExistsAsync(orphan.Key, cancellationToken);
            return true;
        }
        catch (Exception problem) when (!cancellationToken.IsCancellationRequested)
        {
            // This must not stop the plug-ins or the controllers.
            _context.Logger.LogWarning("cannot clean up after removed plug-ins, retrying in {Seconds} s: {Reason}",
                RetryInterval.TotalSeconds, problem.Message);
            await Task.Delay(RetryInterval, _context.Time, cancellationToken);
            return false;
        }
    }
}
