using System.Collections.Concurrent;
using System.Globalization;
using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Runtime;

/// <summary>The result of a plan's steps so far, which decides the steps that may still run. Thread-safe.</summary>
/// <param name="heldGroups">The groups that are backing off after an earlier rejection, or null.</param>
internal sealed class PlanAttempt(IReadOnlySet<string>? heldGroups = null)
{
    // One batch. If this many independent writes of one type were rejected, the others would be too.
    private const int SimilarRejectionsMax = 64;

    // The same for large documents, of which the server validates only a few in a second.
    private const int SimilarRejectedBytesMax = 4 << 20;

    // Enough to recognize a loop, which repeats all its writes.
    private const int ChangesMax = 16;

    private readonly List<PlanWrite> _changes = [];
    private readonly ConcurrentDictionary<GroupVersionKind, long> _writes = [];
    private readonly ConcurrentDictionary<(ResourceKey Key, string Before), string> _versions = [];
    private readonly Lock _lock = new();
    private readonly Dictionary<string, WriteRejection> _rejectedGroups = [];
    private readonly Dictionary<WriteType, WriteRejection> _exhausted = [];
    private volatile bool _isOutdated;
    private volatile WriteRejection? _rejection;

    /// <summary>Whether no further step may run, after a conflict or the rejection of an ungrouped step.</summary>
    public bool HasEnded => _isOutdated || _rejection is not null;

    /// <summary>
    /// Returns whether the plan's object has been deleted since it was read, which ends the plan between two batches of
    /// creates. No quota would end it, because the garbage collector deletes each new child.
    /// </summary>
    public Func<bool>? IsOwnerDeleted { get; init; }

    /// <summary>The size of the largest document that was sent in a create, and at least 1.</summary>
    public int LargestBytes { get; private set; } = 1;

    /// <summary>Whether a group has been rejected, or is backing off.</summary>
    public bool HasBlockedGroup
    {
        get
        {
            lock (_lock) return heldGroups?.Count > 0 || _rejectedGroups.Count > 0;
        }
    }

    public PlanOutcome Outcome
    {
        get
        {
            PlanOutcome outcome = _isOutdated ? new PlanOutcome.Outdated(_writes) : new PlanOutcome.Succeeded(_writes);
            if (_rejection is { } rejection) outcome = new PlanOutcome.Rejected(_writes, rejection);
            if (_changes.Count > 0) outcome = outcome with { Changes = _changes };
            return _rejectedGroups.Count == 0 ? outcome : outcome with { RejectedGroups = _rejectedGroups };
        }
    }

    /// <summary>
    /// Returns whether a step may run. A step that is skipped because similar ones were rejected rejects its group.
    /// </summary>
    public bool TryBegin(PlanStep step)
    {
        lock (_lock)
        {
            if (step.AwaitedGroups?.Any(IsBlocked) == true) return false;
            if (step.Group is not { } group) return true;
            if (IsBlocked(group)) return false;
            if (TypeOf(step) is not { } type || !_exhausted.TryGetValue(type, out var similar)) return true;
            _rejectedGroups[group] = similar;
            if (step.IsAssumed) MarkOutdated();
            return false;
        }
    }

    public void RecordSize(int sizeBytes)
    {
        lock (_lock) LargestBytes = Math.Max(LargestBytes, sizeBytes);
    }

    public void RecordRevision(ResourceDescriptor resource, long revision) =>
        _writes.AddOrUpdate(resource.Kind, revision, (_, highest) => Math.Max(highest, revision));

    public void RecordChange(ResourceKey key, WriteVerb verb)
    {
        lock (_lock)
        {
            if (_changes.Count < ChangesMax) _changes.Add(new(key, verb));
        }
    }

    public void RecordWrite(ResourceObject written, string? before = null)
    {
        RecordRevision(written.Resource, written.ResourceVersion);
        if (before is null) return;
        _versions[(written.Key, before)] = written.ResourceVersion.ToString(CultureInfo.InvariantCulture);
    }

    /// <summary>
    /// Returns the precondition for a write. A second step on the same object uses the version written by the first,
    /// which already passed the precondition.
    /// </summary>
    public string VersionAfter(ResourceKey key, string before) => _versions.GetValueOrDefault((key, before), before);

    public void MarkOutdated() => _isOutdated = true;

    /// <summary>Keeps only the first rejection of a group. The others in its batch have the same cause.</summary>
    public void RecordRejection(WriteRejection rejection, PlanStep step)
    {
        lock (_lock)
        {
            if (step.Group is not { } group)
            {
                _rejection ??= rejection;
                return;
            }

            _rejectedGroups.TryAdd(group, rejection);
            if (step.IsAssumed) MarkOutdated();
            if (TypeOf(step) is { } type && AppliesToSimilarSteps(rejection) is { } message)
            {
                var status = rejection.Status with { Message = message };
                _exhausted.TryAdd(type, rejection with { Status = status, IsReported = true });
            }
        }
    }

    // Returns the error for the remaining steps of the same type, or null if they may succeed.
    private string? AppliesToSimilarSteps(WriteRejection rejection)
    {
        var resource = rejection.Subject.Resource;
        if (rejection.IsCreate && ExceededQuota.Parse(rejection.Status) is { } quota && quota.Counts(resource))
        {
            return quota.Message;
        }

        var similar = _rejectedGroups.Values
            .Where(other => other.Verb == rejection.Verb && other.Subject.Resource == resource).ToList();
        var count = similar.Count;
        return count < SimilarRejectionsMax && similar.Sum(other => (long)other.SizeBytes) < SimilarRejectedBytesMax
            ? null
            : $"not tried, because {count} similar writes were rejected, such as: {rejection.Status.Message}";
    }

    private bool IsBlocked(string group) => heldGroups?.Contains(group) == true || _rejectedGroups.ContainsKey(group);

    private static WriteType? TypeOf(PlanStep step) => step switch
    {
        // Reading the document would build it.
        PlanStep.Create { Build: not null } create =>
            new WriteType(typeof(PlanStep.Create), create.Resource.Kind, null),
        PlanStep.Create create => new WriteType(
            typeof(PlanStep.Create), create.Resource.Kind, create.Document.TextOrNull("metadata", "namespace")),
        PlanStep.Delete delete =>
            new WriteType(typeof(PlanStep.Delete), delete.Key.Resource.Kind, delete.Key.Namespace),
        PlanStep.Patch patch => new WriteType(typeof(PlanStep.Patch), patch.Key.Resource.Kind, patch.Key.Namespace),
        _ => null,
    };

    // Quotas and most policies apply to one namespace.
    private readonly record struct WriteType(Type Verb, GroupVersionKind Kind, string? Namespace);
}
