using System.Text.Json;
using System.Threading.Channels;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.PluginHosting;

/// <summary>Runs the cluster's plug-ins on the leader, each in its own process.</summary>
internal sealed class PluginHost : IController
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);

    // Rate-limits state updates, which are frequent while a plug-in starts.
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(1);

    private readonly ControllerContext _context;
    private readonly string _directory;
    private readonly Action<string> _writeKubeConfig;
    private readonly Informer _secrets;
    private readonly Dictionary<string, RunningPlugin> _running = [];
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    /// <param name="directory">The directory into which plug-ins are unpacked. Created on demand.</param>
    /// <param name="writeKubeConfig">Writes the kubeconfig with which plug-ins reach this server.</param>
    public PluginHost(ControllerContext context, string directory, Action<string> writeKubeConfig)
    {
        _context = context;
        _directory = Path.GetFullPath(directory);
        _writeKubeConfig = writeKubeConfig;
        _secrets = context.Informers.For(Secret.Resource);
        _secrets.OnChange(change =>
        {
            if (change.Name.Namespace == PluginArchive.Namespace) _changes.Writer.TryWrite(true);
        });
    }

    public string Name => "plugin-host";

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _secrets.WhenSynced(cancellationToken);
            while (true)
            {
                var isDone = await SyncAsync(cancellationToken);
                if (isDone) await _changes.Reader.ReadAsync(cancellationToken);
                else await Task.Delay(RetryInterval, _context.Time, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Leadership was lost. The new leader runs the plug-ins.
        }
        finally
        {
            await Task.WhenAll(_running.Values.Select(running => running.StopAsync()));
        }
    }

    /// <returns>False if a plug-in failed to start and must be retried.</returns>
    private async Task<bool> SyncAsync(CancellationToken cancellationToken)
    {
        var wanted = _secrets.Cache.InNamespace(PluginArchive.Namespace)
            .Select(PluginArchive.Of).OfType<PluginArchive>()
            .DistinctBy(archive => archive.Name).ToDictionary(archive => archive.Name);
        foreach (var (name, running) in _running.ToList())
        {
            if (wanted.GetValueOrDefault(name)?.Version == running.Version) continue;
            _running.Remove(name);
            await running.StopAsync();
            DeleteDirectory(DirectoryOf(name, running.Version));
        }

        var isDone = true;
        foreach (var archive in wanted.Values.Where(archive => !_running.ContainsKey(archive.Name)))
        {
            try
            {
                _running[archive.Name] = await StartAsync(archive, cancellationToken);
            }
            catch (Exception problem) when (!cancellationToken.IsCancellationRequested)
            {
                // One broken plug-in must not block the other plug-ins or the controllers.
                isDone = false;
                _context.Logger.LogWarning(
                    "plug-in {Name} cannot be unpacked, retrying in {Seconds} s: {Reason}",
                    archive.Name, RetryInterval.TotalSeconds, problem.Message);
            }
        }

        return isDone;
    }

    private async Task<RunningPlugin> StartAsync(PluginArchive archive, CancellationToken cancellationToken)
    {
        var directory = DirectoryOf(archive.Name, archive.Version);
        Directory.CreateDirectory(_directory);
        // Remove versions that were replaced while this server was not the leader.
        var anyVersion = new string('?', archive.Version.Length);
        foreach (var other in Directory.GetDirectories(_directory, $"{archive.Name}-{anyVersion}"))
        {
            if (other != directory) DeleteDirectory(other);
        }

        if (!Directory.Exists(directory)) await archive.UnpackAsync(_context.Client, directory, cancellationToken);
        var kubeconfig = Path.Combine(_directory, "kubeconfig");
        _writeKubeConfig(kubeconfig);
        return new(archive, Path.Combine(directory, $"{archive.Name}.dll"), kubeconfig, _context);
    }

    private void DeleteDirectory(string directory)
    {
        try
        {
            Directory.Delete(directory, recursive: true);
        }
        catch (Exception problem) when (problem is IOException or UnauthorizedAccessException)
        {
            _context.Logger.LogWarning(
                "{Folder} is no longer needed but cannot be deleted: {Reason}", directory, problem.Message);
        }
    }

    private string DirectoryOf(string name, string version) => Path.Combine(_directory, $"{name}-{version}");

    /// <summary>A running plug-in: its process and the task that reports its state.</summary>
    private sealed class RunningPlugin
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly Task _process;
        private readonly Task _reporting;
        private readonly Channel<PluginState> _states = Channel.CreateBounded<PluginState>(
            new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

        public RunningPlugin(PluginArchive archive, string file, string kubeconfig, ControllerContext context)
        {
            Version = archive.Version;
            var process = new PluginProcess(
                archive.Name, file, kubeconfig, state => _states.Writer.TryWrite(state), context.Time, context.Logger);
            _process = process.RunAsync(_stop.Token);
            _reporting = ReportStateAsync(archive.Head, context, _stop.Token);
        }

        public string Version { get; }

        public async Task StopAsync()
        {
            await _stop.CancelAsync();
            await _process;
            await _reporting;
            _stop.Dispose();
        }

        private async Task ReportStateAsync(
            ResourceKey head, ControllerContext context, CancellationToken cancellationToken)
        {
            try
            {
                await foreach (var state in _states.Reader.ReadAllAsync(cancellationToken))
                {
                    try
                    {
                        await context.Client.PatchAsync(
                            head, null, PatchKind.Merge, JsonSerializer.SerializeToUtf8Bytes(state.ToPatch()),
                            WriteQuery.Default, cancellationToken);
                    }
                    catch (Exception rejection) when (!cancellationToken.IsCancellationRequested)
                    {
                        // The plug-in was just removed, or the store is busy. The next state update supersedes this
                        // one.
                        context.Logger.LogDebug(
                            "failed to write the state of {Plugin}: {Reason}", head, rejection.Message);
                    }

                    await Task.Delay(ReportInterval, context.Time, cancellationToken);
                }
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                // Stopped together with its process.
            }
        }
    }
}
