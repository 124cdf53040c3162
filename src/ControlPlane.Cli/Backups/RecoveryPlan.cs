using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Volumes;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Backups;

/// <summary>A claim whose node is fenced or deleted, with a history, a member to rebuild, or advice.</summary>
internal sealed record LostClaim(string Namespace, string Name, string Node)
{
    public BackupHistory? History { get; init; }

    /// <summary>The database that restores it, or null if a VolumeRestore does.</summary>
    public string? Server { get; init; }

    /// <summary>The member of <see cref="Server"/> that is copied from its primary, or null.</summary>
    public string? RebuiltMember { get; init; }

    /// <summary>Whether <c>backup recover</c> replaces its data.</summary>
    public bool IsRecovered => History is not null || RebuiltMember is not null;

    /// <summary>Whether the claims of its standbys are on deleted nodes, so that they can be given up.</summary>
    public bool DiscardsStandbys { get; init; }

    /// <summary>Why it is not restored, and what to do instead.</summary>
    public string? Advice { get; init; }

    /// <summary>Whether the claim has no data that is worth a restore.</summary>
    public bool IsDisposable { get; init; }

    public string BackupName =>
        new RecoveryTarget(History!.Claim, History.EndsAtGap ? History.Last : null, History.Id).BackupName;
}

/// <summary>Decides what <c>backup recover</c> does with each lost claim. Pure.</summary>
internal sealed class RecoveryPlan(List<PersistentVolumeClaim> claims, List<PersistentVolume> volumes, List<Node> nodes,
    List<DatabaseServer> servers, IReadOnlyList<BackupHistory> histories)
{
    private readonly Dictionary<string, Node> _nodes = nodes.ToDictionary(node => node.Metadata.Name);

    private readonly Dictionary<string, string?> _nodesByVolume =
        volumes.ToDictionary(volume => volume.Metadata.Name, volume => volume.LocalNode);

    private readonly HashSet<string?> _onReplacedNodes =
        [.. volumes.Where(volume => volume.IsHostLost).Select(volume => volume.Metadata.Name)];

    public List<LostClaim> Find() =>
    [
        .. from claim in claims
           where IsLost(claim) && IsInUse(claim)
           let step = StepFor(claim)
           where step is not null
           select step,
    ];

    /// <summary>
    /// Returns the claims whose Node is younger than their volume, and of which neither its agent, a ready pod nor an
    /// administrator has told whether the data is there. The old host would have newer data than any backup.
    /// </summary>
    public List<LostClaim> FindDoubtful(List<Pod> pods) =>
    [
        .. from claim in claims
           where !IsLost(claim) && IsInUse(claim) && !DisposableClaims.Includes(claim.Metadata)
           where volumes.Exists(volume => volume.Metadata.Name == claim.Spec.VolumeName && IsUnconfirmed(volume))
           let team = claim.Metadata.Namespace!
           let name = claim.Metadata.Name
           where !pods.Exists(pod => pod.IsReady && pod.Metadata.Namespace == team && VolumeObjects.Uses(pod, name))
           select new LostClaim(team, name, NodeOf(claim)!)
           {
               Advice = "its node has registered anew. If that is a new host, run `kubectl annotate pv "
                   + $"{claim.Spec.VolumeName} {LocalVolumeAnnotations.NodeLost}=true`, and try again. If it has the "
                   + "data, give the value false instead",
           },
    ];

    private bool IsUnconfirmed(PersistentVolume volume) => volume.LocalNode is { } node
        && volume.Metadata.CreationTimestamp < _nodes[node].Metadata.CreationTimestamp
        && volume.Metadata.Annotations?.ContainsKey(LocalVolumeAnnotations.NodeLost) != true;

    private string? NodeOf(PersistentVolumeClaim claim) =>
        _nodesByVolume.GetValueOrDefault(claim.Spec.VolumeName ?? "");

    // A node that is only down may return with newer data than any backup has.
    private bool IsLost(PersistentVolumeClaim claim) => NodeOf(claim) is { } name
        && (IsGone(claim) || _nodes[name] is { IsOutOfService: true, IsReady: false });

    private bool IsGone(PersistentVolumeClaim claim) =>
        !_nodes.ContainsKey(NodeOf(claim) ?? "") || _onReplacedNodes.Contains(claim.Spec.VolumeName);

    private bool IsInUse(PersistentVolumeClaim claim) => !claim.Metadata.IsBeingDeleted
        && FirstOf(claim)?.Metadata.Annotations?.ContainsKey(DatabaseAnnotations.Upgrade) != true
        && !(DisposableClaims.Includes(claim.Metadata) && PreviousClaim.OriginalOf(claim.Metadata.Name) is not null);

    /// <summary>Returns the claim itself, or for a standby that of member a.</summary>
    private PersistentVolumeClaim? FirstOf(PersistentVolumeClaim claim) => DatabaseMembers.IsAdded(claim.Metadata)
        ? Find(claim.Metadata.Namespace, Path.GetFileNameWithoutExtension(claim.Metadata.Name)) : claim;

    private PersistentVolumeClaim? Find(string? team, string name) =>
        claims.Find(claim => claim.Metadata.Namespace == team && claim.Metadata.Name == name);

    private LostClaim? StepFor(PersistentVolumeClaim claim)
    {
        var lost = new LostClaim(claim.Metadata.Namespace!, claim.Metadata.Name, NodeOf(claim)!);
        if (DisposableClaims.Includes(claim.Metadata))
        {
            return lost with { IsDisposable = true, Advice = $"it needs no backup; {StartEmpty(lost)}" };
        }

        var first = FirstOf(claim);
        var database = first?.Metadata.Labels?.ContainsKey(AppLabels.Database) == true
            ? DatabaseClaimName.Parse(first.Metadata.Name) : null;
        if (database is null) return WithHistory(lost, claim);

        var standbys = DatabaseMembers.Added.Select(member => Find(lost.Namespace, $"{first!.Metadata.Name}.{member}"))
            .OfType<PersistentVolumeClaim>().ToList();
        var flags = $"-a {database.Stem} -n {lost.Namespace}";
        var hasServer = servers.Exists(
            server => server.Metadata.Namespace == lost.Namespace && server.Metadata.Name == database.Server);
        var survivors = standbys.Append(first!).Where(member => NodeOf(member) is not null && !IsLost(member)).ToList();
        if (survivors.Count > 0)
        {
            var member = DatabaseMembers.MemberOf(claim.Metadata) ?? DatabaseMembers.First;

            // A fenced host may return with its member, and a lone survivor may lack rows.
            if (hasServer && IsGone(claim) && survivors.Count > 1)
            {
                return WithRebuild(lost, database.Server, member, survivors);
            }

            return lost with
            {
                Advice = $"another member has newer data; run: controlplane app db rebuild postgres {member} {flags}",
            };
        }

        if (!ReferenceEquals(claim, first)) return null;
        var step = WithHistory(lost, claim);
        if (step.History is null) return step;
        if (!hasServer && (standbys.Count > 0 || step.History.Claim != lost.Name))
        {
            var command = $"controlplane app db restore {database.Engine} --history {step.History.Id} {flags}";
            return lost with { Advice = $"it has no DatabaseServer; run: {command}" };
        }

        return step with
        {
            Server = hasServer ? database.Server : null,
            DiscardsStandbys = standbys.Count > 0 && standbys.TrueForAll(IsGone),
        };
    }

    private LostClaim WithRebuild(LostClaim lost, string server, string member, List<PersistentVolumeClaim> survivors)
    {
        var taken = survivors.Select(NodeOf).ToHashSet();
        var hasRoom = nodes.Exists(
            node => node is { IsReady: true, Spec.Unschedulable: false } && !taken.Contains(node.Metadata.Name));
        if (hasRoom) return lost with { Server = server, RebuiltMember = member };
        return lost with
        {
            Advice = $"no row is lost, but member {member} needs a node without another member; add a host, and run "
                + "this command again",
        };
    }

    private LostClaim WithHistory(LostClaim lost, PersistentVolumeClaim claim)
    {
        var newest = histories
            .Where(one => one is { IsNamespaceGone: false, IsOfOtherCluster: false, KeptOn: null })
            .Where(one => one.Namespace == lost.Namespace && DatabaseClaimName.AreRelated(lost.Name, one.Claim))
            .MaxBy(one => one.Last);
        if (newest is null) return lost with { Advice = $"it has no backup; {StartEmpty(lost)}" };
        var isOwn = newest.Claim == lost.Name
            && (newest.ClaimUids.IsEmpty || newest.ClaimUids.Contains(claim.Metadata.Uid));
        var isUpgraded = newest.Version > DatabaseClaimName.Parse(lost.Name)?.Version;
        return isOwn || isUpgraded ? lost with { History = newest } : lost with
        {
            Advice = "the newest backups are of another claim, which may have been empty; choose a --history from: "
                + $"controlplane backup histories -n {lost.Namespace}",
        };
    }

    private static string StartEmpty(LostClaim lost) =>
        $"to start empty, run: kubectl delete pvc -n {lost.Namespace} {lost.Name}";
}
