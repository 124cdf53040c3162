using ControlPlane.Applying;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Cli.Objects;

/// <summary>One apply and its prune, or their dry run. A rejected manifest stops the prune, but no other one.</summary>
internal sealed class ApplyRun(Cluster cluster, Terminal terminal, ApplySettings settings, bool isDryRun)
{
    /// <summary>Receives each manifest and its result, which is null if a dry run cannot predict it.</summary>
    public required Action<ManifestItem, Applied?> OnApplied { get; init; }

    public required Action<ResourceObject> OnPruned { get; init; }

    /// <summary>Returns the results, and the number of errors that it has printed.</summary>
    public async Task<(IReadOnlyList<Applied> Applied, int Failures)> RunAsync(
        IReadOnlyList<ManifestItem> manifests, CancellationToken stop)
    {
        var ordered = await ApplyOrder.OfAsync(cluster.Client, manifests, cluster.Namespace, stop);
        if (settings.SetName is not { } name) return await ApplyAsync(ordered, stop);

        var set = new ApplySet(cluster.Client, cluster.Discovery.ServedAsync, cluster.Namespace, name);
        var recorded = await set.ReadAsync(stop);
        var (applied, failures) = await ApplyAsync(ordered.ConvertAll(set.Label), stop);
        var added = applied.Select(one => ObjectIdentity.Of(one.Object)).Except(recorded).ToList();
        if (!isDryRun && added.Count > 0) await set.RecordAsync(added, [], stop);
        if (failures > 0) terminal.Error.WriteLine("Nothing is pruned, because of the errors above");
        else await PruneAsync(set, await set.FindObsoleteAsync(recorded, ordered, stop), stop);
        return (applied, failures);
    }

    private async Task<(IReadOnlyList<Applied> Applied, int Failures)> ApplyAsync(
        List<ManifestItem> manifests, CancellationToken stop)
    {
        var applier = new Applier(cluster.Client, cluster.Discovery.ServedAsync, cluster.Namespace)
        {
            IsNamespaceFixed = cluster.HasExplicitNamespace,
            Mode = settings.Mode,
        };
        await using var dryRun = new DryRun(cluster.Client, cluster.Discovery.ServedAsync, cluster.Namespace)
        {
            IsNamespaceFixed = cluster.HasExplicitNamespace,
            Mode = settings.Mode,
        };
        var done = new List<Applied>();
        var failures = 0;
        foreach (var manifest in manifests)
        {
            try
            {
                var applied = await ProgressIndicator.ShowAsync(terminal, $"applying {manifest.Location}", SendAsync());
                if (applied is not null) done.Add(applied);
                OnApplied(manifest, applied);
            }
            catch (ApiException rejection)
            {
                terminal.Error.WriteLine(ErrorFormatter.Of(rejection.Status));
                failures++;
            }
            catch (ManifestException broken)
            {
                terminal.Error.WriteLine($"error: {broken.Message}");
                failures++;
            }

            async Task<Applied?> SendAsync() =>
                isDryRun ? await dryRun.ApplyAsync(manifest, stop) : await applier.ApplyAsync(manifest, stop);
        }

        return (done, failures);
    }

    private async Task PruneAsync(
        ApplySet set, List<(ObjectIdentity Member, ResourceObject? Object)> obsolete, CancellationToken stop)
    {
        var holders = new DataHolders(cluster.Client, cluster.Discovery.ServedAsync);
        var removed = new List<ObjectIdentity>();
        foreach (var (member, item) in obsolete)
        {
            if (item is not null)
            {
                if (!settings.PrunesData && await holders.RiskOfAsync(item, stop) is { } risk)
                {
                    cluster.Warnings.Print($"{ObjectLabel.Of(item)} is in no file, but is kept because {risk}; "
                        + "add --prune-data to delete it");
                    continue;
                }

                // A Job would otherwise leave its pods behind.
                var query = new DeleteQuery(DeletePropagation.Background, Uid: item.Uid);
                if (isDryRun || await cluster.Client.DeleteIfExistsAsync(item.Key, query, stop)) OnPruned(item);
            }

            removed.Add(member);
        }

        if (!isDryRun && removed.Count > 0) await set.RecordAsync([], removed, stop);
    }
}
