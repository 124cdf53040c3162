using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.PluginHosting;

/// <summary>One revision of a plug-in on the leader: its sandbox, credentials, process, state and log.</summary>
internal sealed class PluginInstance
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(5);

    // Rate-limits the writes of state and log.
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(1);

    // Also the time after which a deleted account or role is restored.
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan TokenLifetime = TimeSpan.FromHours(1);

    private readonly PluginArchive _archive;
    private readonly PluginHostOptions _options;
    private readonly ControllerContext _context;
    private readonly PluginLog _log;
    private readonly TaskSupervisor _tasks;
    private volatile PluginState? _state;
    private bool _isOnTrial;

    public PluginInstance(PluginArchive archive, PluginHostOptions options, ControllerContext context)
    {
        _archive = archive;
        _isOnTrial = archive.FallbackNumber is not null;
        _options = options;
        _context = context;
        _log = new(context.Client, archive.Name, context.Time);
        _tasks = new(context.Logger, context.Time);
        _tasks.Run("plugin-process", stopping => Task.Run(() => RunAsync(stopping)));
        _tasks.Run("plugin-reports", ReportAsync);
    }

    /// <summary>Stops the process and deletes its files.</summary>
    public async Task StopAsync()
    {
        await _tasks.DisposeAsync();
        using var timeout = new CancellationTokenSource(ReportInterval, _context.Time);
        await TryAsync("log", () => _log.FlushAsync(timeout.Token));
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await RunInSandboxAsync(cancellationToken);
            }
            catch (Exception problem)
            {
                if (cancellationToken.IsCancellationRequested) return;
                if (_state?.LastError != problem.Message)
                {
                    _context.Logger.LogWarning("plug-in {Name} cannot start: {Reason}", _archive.Name, problem.Message);
                    _log.Note($"cannot start: {problem.Message}");
                    var since = _state?.FailingSince ?? _context.Time.GetUtcNow();
                    _state = new("Failed", since, LastError: problem.Message) { FailingSince = since };
                }

                await PauseAsync(RetryInterval, cancellationToken);
            }
        }
    }

    private async Task RunInSandboxAsync(CancellationToken cancellationToken)
    {
        var name = _archive.Name;
        var revision = _archive.Current;
        // Before anything that can fail, so that no write skips admission and no earlier right remains.
        var account = revision.Declaration is null ? null
            : await PluginGrants.ApplyAsync(
                _context.Client, name, revision.Declaration, revision.NamespaceRights, cancellationToken);
        if (account is null || !revision.CanRun) throw new UserException(revision.TooOldMessage);
        await using var sandbox = PluginSandbox.CanSwitchUser
            ? await PluginSandbox.CreateForNewUserAsync(name)
            : await PluginSandbox.CreateAsync(Path.Combine(_options.Directory, name));
        await _archive.UnpackAsync(_context.Client, sandbox.Files, cancellationToken);
        await sandbox.SealAsync(Path.GetFullPath(_options.DataDirectory));

        var kubeconfig = Path.Combine(sandbox.Root, "kubeconfig");
        string[] arguments =
            ["plugin", "run", Path.Combine(sandbox.Files, $"{name}.dll"), "--", "--kubeconfig", kubeconfig];
        var start = new ProcessStartInfo(sandbox.Command[0], [.. sandbox.Command[1..], .. arguments])
        {
            WorkingDirectory = sandbox.Files,
        };
        var keysChanged = _options.NextKeyChange();
        var tokenFile = sandbox.Write("token", _options.IssueToken(account, TokenLifetime));
        sandbox.Write("kubeconfig", KubeConfigFor(tokenFile));
        var inherited = PluginEnvironment.Inherited(start.Environment);
        start.Environment.Clear();
        foreach (var (variable, value) in inherited) start.Environment[variable] = value;
        foreach (var (variable, value) in revision.Variables) start.Environment[variable] = value;
        start.Environment["HOME"] = start.Environment["TMPDIR"] = sandbox.Home;

        var place = $"{sandbox.Description} on {Environment.MachineName}";
        _log.Note($"starting revision {revision.Number} as {place}");
        var process = new PluginProcess(
            name, start, _log, state => _state = state with { User = place }, _context.Time, _context.Logger)
        {
            HeapLimitBytes = revision.HeapLimitBytes,
        };
        using var running = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var refreshing = RefreshAsync(sandbox, account, keysChanged, running.Token);
        try
        {
            await process.RunAsync(running.Token);
        }
        finally
        {
            await running.CancelAsync();
            await refreshing;
        }
    }

    // The plug-in reads the token file for each request.
    private async Task RefreshAsync(
        PluginSandbox sandbox, ServiceAccount account, Task keysChanged, CancellationToken cancellationToken)
    {
        var issuedFor = account.Metadata.Uid;
        var issuedAt = _context.Time.GetUtcNow();
        while (true)
        {
            await Task.WhenAny(keysChanged, PauseAsync(RefreshInterval, cancellationToken));
            if (cancellationToken.IsCancellationRequested) return;
            if (keysChanged.IsCompleted)
            {
                keysChanged = _options.NextKeyChange();
                issuedFor = "";
            }

            // A broken webhook can reject or delay these writes, and that must not let the token expire.
            await TryAsync("account", async () => account = await PluginGrants.ApplyAsync(
                _context.Client, _archive.Name, _archive.Current.Declaration!, _archive.Current.NamespaceRights,
                cancellationToken), LogLevel.Warning);

            // Not the monotonic clock: the token expires by this wall clock, also when it steps.
            var now = _context.Time.GetUtcNow();
            if (account.Metadata.Uid == issuedFor && (now - issuedAt).Duration() < TokenLifetime / 3) continue;
            await TryAsync("token", () =>
            {
                var tokenFile = sandbox.Write("token", _options.IssueToken(account, TokenLifetime));
                sandbox.Write("kubeconfig", KubeConfigFor(tokenFile));
                issuedFor = account.Metadata.Uid;
                issuedAt = now;
                return Task.CompletedTask;
            }, LogLevel.Warning);
        }
    }

    private string KubeConfigFor(string tokenFile)
    {
        var yaml = KubeConfigWriter.ToYaml("controlplane", "plugin", [_options.Server], _options.AuthorityPem());
        var config = (JsonObject)YamlDocuments.Read(yaml, "kubeconfig")[0].Root!;
        config.Items("users").Single().ObjectOrNew("user")["tokenFile"] = tokenFile;
        return YamlDocuments.Write(config);
    }

    private async Task ReportAsync(CancellationToken cancellationToken)
    {
        PluginState? reported = null;
        while (await PauseAsync(ReportInterval, cancellationToken))
        {
            await TryAsync("log", () => _log.FlushAsync(cancellationToken));
            if (_state is not { } state || ReferenceEquals(state, reported)) continue;
            await TryAsync("state", async () =>
            {
                await EndTrialAsync(state.Outcome, cancellationToken);

                // The fallback has taken over, and reports its own state.
                if (state.Outcome == StartOutcome.Exited && _isOnTrial && _archive.Fallback is not null) return;
                var patch = (state with { Revision = _archive.Current.Number }).ToPatch();
                await _context.Client.MergePatchAsync(_archive.Head, patch, cancellationToken);
                reported = state;
            });
        }
    }

    // The leader decides, because the command that added the revision may have been killed.
    private async Task EndTrialAsync(StartOutcome outcome, CancellationToken cancellationToken)
    {
        if (!_isOnTrial || outcome == StartOutcome.Pending) return;
        var hasFailed = outcome == StartOutcome.Exited;
        if (hasFailed && _archive.Fallback is { } fallback)
        {
            _log.Note($"revision {_archive.Current.Number} did not start; restoring revision {fallback.Number}");
        }

        // The command prints the log as soon as it sees the outcome.
        await TryAsync("log", () => _log.FlushAsync(cancellationToken));
        await _archive.EndTrialAsync(_context.Client, hasFailed, cancellationToken);
        _isOnTrial = hasFailed;
    }

    // A write fails if the plug-in was just removed or the store is busy. The caller's next round repeats it.
    private async Task TryAsync(string what, Func<Task> write, LogLevel level = LogLevel.Debug)
    {
        try
        {
            await write();
        }
        catch (Exception problem)
        {
            _context.Logger.Log(
                level, "cannot write the {What} of plug-in {Name}: {Reason}", what, _archive.Name, problem.Message);
        }
    }

    /// <returns>False if canceled.</returns>
    private Task<bool> PauseAsync(TimeSpan delay, CancellationToken cancellationToken) =>
        Task.Delay(delay, _context.Time, cancellationToken)
            .ContinueWith(static paused => !paused.IsCanceled, TaskScheduler.Default);
}
