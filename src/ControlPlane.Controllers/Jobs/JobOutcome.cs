using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Jobs;

/// <summary>
/// The outcome of a Job and its reason. Reported first by an interim condition, while pods are still terminating and
/// being counted, and then by the final condition.
/// </summary>
internal sealed record JobOutcome(bool IsSuccess, string Reason, string Message)
{
    public const string SuccessCriteriaMet = "SuccessCriteriaMet";
    public const string FailureTarget = "FailureTarget";

    public string InterimCondition => IsSuccess ? SuccessCriteriaMet : FailureTarget;

    public string FinalCondition => IsSuccess ? "Complete" : "Failed";

    public static readonly JobOutcome CompletionsReached =
        new(true, "CompletionsReached", "Reached expected number of succeeded pods");
    public static readonly JobOutcome BackoffLimitExceeded =
        new(false, "BackoffLimitExceeded", "Job has reached the specified backoff limit");
    public static readonly JobOutcome DeadlineExceeded =
        new(false, "DeadlineExceeded", "Job was active longer than specified deadline");
    public static readonly JobOutcome MaxFailedIndexesExceeded =
        new(false, "MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes");
    public static readonly JobOutcome FailedIndexes = new(false, "FailedIndexes", "Job has failed indexes");

    /// <summary>
    /// Returns the outcome recorded by an earlier sync, if any. An outcome never changes once reported.
    /// </summary>
    public static JobOutcome? FromStatus(JobStatus status)
    {
        if (status.Conditions.Find(FailureTarget) is { IsTrue: true } failure)
        {
            return new(false, failure.Reason ?? "", failure.Message ?? "");
        }

        if (status.Conditions.Find(SuccessCriteriaMet) is { IsTrue: true } success)
        {
            return new(true, success.Reason ?? "", success.Message ?? "");
        }

        return null;
    }

    /// <summary>
    /// Returns a successful outcome for the first success policy rule that the completed indexes satisfy, or null.
    /// </summary>
    public static JobOutcome? FromSuccessPolicy(SuccessPolicy? policy, IndexSet completed, int completions)
    {
        for (var index = 0; index < policy?.Rules.Length; index++)
        {
            var rule = policy.Rules[index];
            IndexSet? wanted = null;
            // A stored Job may predate the validation of this field. A rule that cannot be read is never met.
            if (rule.SucceededIndexes is { } text && !IndexSet.TryParse(text, completions, out wanted)) continue;
            var count = wanted is null ? completed.Count : completed.CountIn(wanted);
            if (count > 0 && count >= (rule.SucceededCount ?? wanted?.Count ?? completions))
            {
                return new(true, "SuccessPolicy", $"Matched rules at index {index}");
            }
        }

        return null;
    }
}
