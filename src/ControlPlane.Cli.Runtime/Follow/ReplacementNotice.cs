using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.VolumeCopies;

namespace ControlPlane.Cli.Runtime.Follow;

/// <summary>Reports, after a restore, where the data is that it has replaced.</summary>
internal sealed class ReplacementNotice(Cluster cluster, string claimName, Terminal terminal)
{
    private string? _replacedVolume;

    private string PreviousName => PreviousClaim.NameOf(claimName);

    /// <summary>Call it before the restore.</summary>
    public async Task BeginAsync(CancellationToken stop)
    {
        try
        {
            _replacedVolume = (await FindAsync(claimName, stop))?.Spec.VolumeName;
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            // A role that may not read claims gets no notice.
        }
    }

    /// <param name="undo">The command that returns to the replaced data.</param>
    public async Task PrintAfterAsync(string undo, CancellationToken stop)
    {
        if (_replacedVolume is null || (await FindAsync(claimName, stop))?.Spec.VolumeName == _replacedVolume) return;
        if ((await FindAsync(PreviousName, stop))?.Spec.VolumeName != _replacedVolume)
        {
            terminal.Out.WriteLine($"Unless its node is lost, the replaced data is kept for {KeptVolume.RetentionDays} "
                + $"days; see: controlplane backup histories -n {cluster.Namespace}");
            return;
        }

        terminal.Out.WriteLine($"The claim {PreviousName} keeps the replaced data for {PreviousClaim.RetentionDays} "
            + $"days. To return to it, run: {undo}");
    }

    private Task<PersistentVolumeClaim?> FindAsync(string name, CancellationToken stop) =>
        cluster.Client.FindAsync<PersistentVolumeClaim>(cluster.Namespace, name, stop);
}
