namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>Identifies the output that a node keeps of one pod. Its string is the name of the directory.</summary>
/// <param name="CreatedSeconds">The pod's creation as Unix time, which orders the runs of an index.</param>
/// <param name="ExpirySeconds">The Unix time at which the node deletes it.</param>
internal sealed record TaskResult(
    Guid JobUid, int Index, bool HasSucceeded, long CreatedSeconds, long ExpirySeconds, Guid PodUid)
{
    public const string Path = "/controlplane/v1/job-results";

    /// <summary>The volume operations of an agent session. The session's volume is their argument.</summary>
    public const string List = "list-results", Export = "export-result", Delete = "delete-results";

    /// <summary>Returns null unless the string is exactly what <see cref="ToString"/> returns.</summary>
    public static TaskResult? Parse(string text)
    {
        if (text.Split('_') is not { Length: 6 } parts) return null;
        if (!Guid.TryParse(parts[0], out var job) || !Guid.TryParse(parts[5], out var pod)) return null;
        if (!int.TryParse(parts[1], out var index) || index < 0) return null;
        if (!long.TryParse(parts[3], out var created) || !long.TryParse(parts[4], out var expiry)) return null;
        var result = new TaskResult(job, index, parts[2] == "succeeded", created, expiry, pod);
        return result.ToString() == text ? result : null;
    }

    public override string ToString() =>
        $"{JobUid}_{Index}_{(HasSucceeded ? "succeeded" : "failed")}_{CreatedSeconds}_{ExpirySeconds}_{PodUid}";
}
