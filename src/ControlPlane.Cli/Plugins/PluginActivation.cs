using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>Replaces a plug-in's revision for <c>add</c> and <c>rollback</c>, and protects its objects.</summary>
/// <param name="waits">Whether the revision starts on trial.</param>
internal sealed class PluginActivation(Cluster cluster, Terminal terminal, string name, bool waits)
{
    private readonly PluginSchemas _schemas = new(cluster.Client, name);
    private PluginArchive? _trial;

    public static Option<bool> WaitOption() => new("--wait")
    {
        Description = "Wait until it runs, and restore the working revision if it exits first (default)",
        DefaultValueFactory = _ => true,
    };

    public static Option<bool> ForceOption() =>
        new("--force") { Description = "Go on even if stored objects would lose a field or become unreadable" };

    /// <summary>Names the stored objects that a revision's schemas would harm.</summary>
    /// <exception cref="UserException">There are some, and <paramref name="isForced"/> is false.</exception>
    public async Task CheckAsync(PluginDeclaration declaration, bool isForced, CancellationToken cancellationToken)
    {
        var harm = await _schemas.HarmOfAsync(declaration, cancellationToken);
        if (harm.Count == 0) return;
        Warn(terminal, "with the new schema, these objects would lose a field or become unreadable:", harm);
        if (isForced) return;
        throw new UserException($"{name} was not changed, to protect {harm.Count} of its objects. Change them or"
            + " the records first, or save them with kubectl get -o yaml and repeat this with --force");
    }

    /// <inheritdoc cref="PluginArchive.ActivateAsync"/>
    public async Task<PluginRevision?> ActivateAsync(PluginRevision revision, CancellationToken cancellationToken)
    {
        var head = await PluginArchive.FindHeadAsync(cluster.Client, name, cancellationToken);
        var activated = await PluginArchive.ActivateAsync(
            cluster.Client, name, revision, cancellationToken, isTrial: waits);
        if (waits) _trial = TrialOf(head is null ? null : PluginArchive.Of(head), activated);
        if (activated is not null
            && await PluginLookup.FindAsync(cluster, name, cancellationToken) is { } archive
            && await PluginObjects.KeptChildrenAsync(cluster, archive, droppedKindsOnly: true, cancellationToken)
                is [_, ..] kept)
        {
            Warn(terminal, "it no longer owns the kinds of these children; delete those that you do not need:", kept);
        }

        return activated;
    }

    /// <summary>Waits until the activated revision runs, if it is on trial.</summary>
    /// <exception cref="UserException">It exited first.</exception>
    public Task WaitAsync(CancellationToken cancellationToken) => _trial is null ? Task.CompletedTask
        : new PluginStartWaiter(cluster, terminal, name).WaitAsync(_trial, cancellationToken);

    /// <summary>Prints a warning about objects, one per line.</summary>
    public static void Warn(Terminal terminal, string heading, List<string> objects)
    {
        terminal.Error.WriteLine($"warning: {heading}");
        foreach (var line in PluginObjects.Abridge(objects)) terminal.Error.WriteLine($"  {line}");
    }

    // Derived rather than read, because the leader may already have ended the trial.
    private PluginArchive? TrialOf(PluginArchive? before, PluginRevision? activated)
    {
        if (activated is null) return before?.FallbackNumber is null ? null : before;
        return new(name, [activated, .. before?.Revisions ?? []]) { FallbackNumber = before?.WorkingNumber ?? 0 };
    }
}
