namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>Identifies the output that a node keeps of one pod. Its string is the name of the directory.</summary>
/// <param name="CreatedSeconds">The pod's creation as Unix time, which orders the runs of an index.</param>
/// <param name="ExpirySeconds">The Unix time from which the node deletes it, once its Job is gone.</param>
internal sealed record TaskResult(
    Guid JobUid, int Index, bool HasSucceeded, long CreatedSeconds, long ExpirySeconds, Guid PodUid)
{
    public const string Path = "/controlplane/v1/job-results";

    /// <summary>The volume operations of an agent session. The session's volume is their argument.</summary>
    public const string List = "list-results", Export = "export-result", Delete = "delete-results";

    /// <summary>Like <see cref="Export"/>, but with the output and the directory apart, for the next run.</summary>
    public const string ExportRun = "export-run";

    /// <summary>A top-level file of a result, which names the files that were not kept.</summary>
    public const string NoteFile = ".controlplane-not-kept";

    /// <summary>Before an ID, on an extra line of an agent's list: that run may have lost its checkpoint.</summary>
    public const string IncompletePrefix = "incomplete:";

    /// <summary>Whether these are the files of a pod that has not ended. They have no expiry.</summary>
    public bool IsRunning { get; init; }

    private string Outcome => this switch
    {
        { IsRunning: true } => "running",
        { HasSucceeded: true } => "succeeded",
        _ => "failed",
    };

    /// <summary>Returns null unless the string is exactly what <see cref="ToString"/> returns.</summary>
    public static TaskResult? Parse(string text)
    {
        if (text.Split('_') is not { Length: 6 } parts) return null;
        if (!Guid.TryParse(parts[0], out var job) || !Guid.TryParse(parts[5], out var pod)) return null;
        if (!int.TryParse(parts[1], out var index) || index < 0) return null;
        if (!long.TryParse(parts[3], out var created) || !long.TryParse(parts[4], out var expiry)) return null;
        var result = new TaskResult(job, index, parts[2] == "succeeded", created, expiry, pod)
        {
            IsRunning = parts[2] == "running",
        };
        return result.ToString() == text ? result : null;
    }

    public override string ToString() => $"{JobUid}_{Index}_{Outcome}_{CreatedSeconds}_{ExpirySeconds}_{PodUid}";
}
