using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.VolumeCopies;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>Reports, before and after a restore, what happens to the data that it replaces.</summary>
internal sealed class ReplacementNotice(Cluster cluster, string claimName, Terminal terminal)
{
    private string? _replacedVolume;

    private string PreviousName => PreviousClaim.NameOf(claimName);

    /// <summary>Warns if the current data cannot be kept, or displaces that of an earlier restore.</summary>
    /// <param name="isUndo">Whether that earlier data is what is restored.</param>
    public async Task PrintBeforeAsync(bool isUndo, CancellationToken stop)
    {
        try
        {
            if (await FindAsync(claimName, stop) is not { } claim) return;
            _replacedVolume = claim.Spec.VolumeName;
            if (await FindAsync(PreviousName, stop) is not { } previous || !PreviousClaim.IsOf(previous, claim))
            {
                var document = PreviousClaim.DocumentOf(claim, _replacedVolume);
                await cluster.Client.CreateAsync<PersistentVolumeClaim>(
                    cluster.Namespace, document, stop, new(DryRun: true));
                return;
            }

            if (previous.Spec.Resources.Requests?["storage"] != claim.Spec.Resources.Requests?["storage"])
            {
                terminal.Error.WriteLine($"warning: the claim is larger than {PreviousName}, so the current data is "
                    + "kept only if the namespace's quotas have room for the difference");
            }

            if (!isUndo) await PrintFateOfAsync(previous, claim, stop);
        }
        catch (ApiException rejection) when (rejection.Status.Code is 400 or 403 or 409 or 422)
        {
            terminal.Error.WriteLine($"warning: the current data cannot be kept: {rejection.Message}");
        }
    }

    /// <param name="undo">The command that returns to the replaced data.</param>
    public async Task PrintAfterAsync(string undo, CancellationToken stop)
    {
        if (_replacedVolume is null || (await FindAsync(claimName, stop))?.Spec.VolumeName == _replacedVolume) return;
        if ((await FindAsync(PreviousName, stop))?.Spec.VolumeName != _replacedVolume)
        {
            terminal.Error.WriteLine("warning: the replaced data was not kept");
            return;
        }

        terminal.Out.WriteLine($"The claim {PreviousName} keeps the replaced data for {PreviousClaim.RetentionDays} "
            + $"days. To return to it, run: {undo}");
    }

    private async Task PrintFateOfAsync(
        PersistentVolumeClaim previous, PersistentVolumeClaim claim, CancellationToken stop)
    {
        var data = $"the data from before the restore of {previous.Metadata.CreationTimestamp:u}";
        try
        {
            var earlier = await cluster.Client.CreateAsync<PersistentVolumeClaim>(
                cluster.Namespace, PreviousClaim.EarlierDocumentOf(claim, previous), stop, new(DryRun: true));
            terminal.Out.WriteLine($"The claim {earlier.Metadata.Name} will keep {data}, and --backup can name it");
        }
        catch (ApiException rejection) when (rejection.Status.Code is 400 or 403 or 409 or 422)
        {
            var all = await cluster.Client.ListAsync<PersistentVolumeClaim>(new(cluster.Namespace), stop);
            var loss = PreviousClaim.IsOldest(previous, claim, all) ? $"the current data, and keeps {data}" : data;
            terminal.Error.WriteLine($"warning: another copy has no room, so this deletes {loss}: {rejection.Message}");
        }
    }

    private Task<PersistentVolumeClaim?> FindAsync(string name, CancellationToken stop) =>
        cluster.Client.FindAsync<PersistentVolumeClaim>(cluster.Namespace, name, stop);
}
