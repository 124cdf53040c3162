using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Scheduling.Constraints;

/// <summary>
/// Decides whether a node can supply one pod's volumes: an existing or a new one for each unbound claim, within the
/// attach limits of their drivers. Valid until a storage object or the set of claim users changes.
/// </summary>
internal sealed class VolumeFilter
{
    private readonly StorageView _storage;
    private readonly ClaimUsers _users;
    private readonly List<PersistentVolumeClaim> _claims;
    private readonly List<Unbound> _unbound = [];
    private readonly Dictionary<string, bool> _runsAnywhere = [];

    public VolumeFilter(Pod pod, StorageView storage, ClaimUsers users)
    {
        _storage = storage;
        _users = users;
        _claims = [.. storage.ClaimsOf(pod)];
        foreach (var claim in _claims.OrderBy(VolumeFit.SizeOf))
        {
            if (storage.DelayingClassOf(claim) is not { } storageClass) continue;
            _unbound.Add(new(claim, storage.CandidatesFor(claim), storage.ProvisionableOn(claim, storageClass),
                storage.LacksCapacityOn(claim, storageClass)));
        }
    }

    /// <summary>Returns why the node is unsuitable, in kube-scheduler's wording, or null.</summary>
    public string? RejectionReason(NodeAttributes node)
    {
        if (Choose(node) is not { } chosen) return WhyNoVolume(node);
        foreach (var claims in _claims.GroupBy(claim =>
            chosen.Find(one => ReferenceEquals(one.Claim, claim)).Volume is { } existing
                ? existing.DriverSource?.Driver : _storage.DriverOf(claim)))
        {
            if (claims.Key is not { } driver) continue;
            var entry = _storage.DriverOn(node.Name, driver);

            // A provisioner that no node lists may not be a CSI driver at all.
            if (entry is null && RunsAnywhere(driver)) return $"node(s) didn't have CSI driver {driver}";
            if (entry.Number("allocatable", "count") is not { } limit) continue;
            var used = _users.On(node.Name).SelectMany(_storage.ClaimsOf)
                .Where(claim => _storage.DriverOf(claim) == driver).Select(claim => claim.Metadata.Uid).ToHashSet();
            var added = claims.Count(claim => !used.Contains(claim.Metadata.Uid));
            if (added > 0 && used.Count + added > limit) return "node(s) exceed max volume count";
        }

        return null;
    }

    /// <summary>Returns each unbound claim with its volume, or with null to provision one. Null if one fails.</summary>
    public List<(PersistentVolumeClaim Claim, PersistentVolume? Volume)>? Choose(NodeAttributes node)
    {
        List<(PersistentVolumeClaim Claim, PersistentVolume? Volume)> chosen = [];
        foreach (var (claim, candidates, canProvision, lacksCapacity) in _unbound)
        {
            var volume = candidates.Find(one => VolumeFit.IsReachable(one, node.Name, node.Labels)
                && !chosen.Exists(taken => taken.Volume?.Metadata.Name == one.Metadata.Name));
            var isReserved = candidates is [var only] && _storage.IsReserved(only);
            if (volume is null && (isReserved || !canProvision(node) || lacksCapacity(node))) return null;
            chosen.Add((claim, volume));
        }

        return chosen;
    }

    private string WhyNoVolume(NodeAttributes node)
    {
        var claim = _unbound.Find(one => one.CanProvision(node) && one.LacksCapacity(node)
            && !one.Candidates.Exists(volume => VolumeFit.IsReachable(volume, node.Name, node.Labels)))?.Claim;
        return claim is null ? "node(s) didn't find available persistent volumes to bind"
            : $"node(s) did not have enough free storage for {VolumeFit.SizeOf(claim)} of class {claim.ClassName} "
                + "(see kubectl get csistoragecapacities -A)";
    }

    private bool RunsAnywhere(string driver) => _runsAnywhere.TryGetValue(driver, out var known)
        ? known : _runsAnywhere[driver] = _storage.RunsAnywhere(driver);

    private sealed record Unbound(
        PersistentVolumeClaim Claim, List<PersistentVolume> Candidates, Func<NodeAttributes, bool> CanProvision,
        Func<NodeAttributes, bool> LacksCapacity);
}
