using ControlPlane.ApiServer.Context;
using ControlPlane.Replica;
using ControlPlane.Store.Commands;

namespace ControlPlane.ApiServer.Writes;

/// <summary>Proposes commands to the replicated log and maps their outcomes to API errors.</summary>
internal static class Proposals
{
    // An election takes well under a second and should be invisible to clients. After this long, an error is more
    // useful than waiting.
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    /// <summary>The leadership term to which the current call's writes are tied, or null.</summary>
    public static AsyncLocal<long?> Term { get; } = new();

    /// <summary>Completes when the command is committed and applied on this server.</summary>
    /// <exception cref="ApiException">
    /// 507 if the store is full, 503 if there is no leader, 429 if the log is full, 504 if the outcome is unknown.
    /// </exception>
    public static Task<T> ProposeAsync<T>(
        this PipelineContext context, Command command, CancellationToken cancellationToken) where T : Result =>
        context.ProposeAsync<T>(
            () => Term.Value is { } term
                ? context.Store.ProposeInTermAsync(command, term, cancellationToken)
                : context.Store.ProposeAsync(command, cancellationToken),
            cancellationToken);

    /// <summary>Proposes a Lease renewal, which is batched with others unless it is tied to a term.</summary>
    public static Task<TransactionResult> ProposeRenewalAsync(
        this PipelineContext context, Transaction renewal, CancellationToken cancellationToken) =>
        Term.Value is not null
            ? context.ProposeAsync<TransactionResult>(renewal, cancellationToken)
            : context.ProposeAsync<TransactionResult>(
                () => context.Renewals.ProposeAsync(renewal, cancellationToken), cancellationToken);

    /// <summary>Maps a rejection by the store to an API error.</summary>
    public static ApiException ErrorFor(RejectedResult result) => result.Rejection switch
    {
        Rejection.NoSpace =>
            ApiErrors.InsufficientStorage($"the write was not carried out, the store is full: {result.Reason}"),
        Rejection.Corrupt => ApiErrors.ServiceUnavailable($"the write was not carried out: {result.Reason}"),
        _ => ApiErrors.Internal($"the store rejected the write: {result.Reason}"),
    };

    private static async Task<T> ProposeAsync<T>(
        this PipelineContext context,
        Func<Task<ProposalOutcome>> propose,
        CancellationToken cancellationToken) where T : Result
    {
        var started = context.Time.GetTimestamp();
        while (true)
        {
            switch (await propose())
            {
                case ProposalOutcome.Committed { Result: T result }:
                    return result;
                case ProposalOutcome.Committed { Result: RejectedResult refused }:
                    throw ErrorFor(refused);
                case ProposalOutcome.NotLeader when context.Time.GetElapsedTime(started) < LeaderTimeout:
                    // The command never entered the log, so it is safe to retry.
                    await Task.Delay(RetryDelay, context.Time, cancellationToken);
                    break;
                case ProposalOutcome.NotLeader:
                    throw ApiErrors.ServiceUnavailable("the cluster has no leader; the write was not"
                        + " carried out; try again");
                case ProposalOutcome.Fenced:
                    throw ApiErrors.ServiceUnavailable("the write was not carried out: this server no longer leads");
                case ProposalOutcome.Rejected rejected:
                    throw ApiErrors.TooManyRequests($"the write was not carried out: {rejected.Reason}", 1);
                case ProposalOutcome.Unknown unknown:
                    throw ApiErrors.Timeout($"the outcome of the write is unknown: {unknown.Reason}; read the object"
                        + " before trying again");
                case var other:
                    throw new InvariantViolationException($"a write of the API ended as {other}");
            }
        }
    }
}
