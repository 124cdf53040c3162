using System.Collections.Immutable;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using Google.Protobuf;
using Compare = ControlPlane.Store.Commands.Compare;
using CompareMessage = ControlPlane.Etcd.Protocol.Compare;

namespace ControlPlane.Etcd.Client;

/// <summary>Converts a store transaction to an etcd <c>TxnRequest</c>, and the response to a store result.</summary>
internal sealed class TransactionMessage
{
    /// <summary>
    /// The maximum number of lenient comparisons. Each doubles the request size, and real transactions need only a few.
    /// </summary>
    public const int LenientMax = 4;

    private readonly KeyLayout _layout;
    private readonly Transaction _transaction;
    private readonly ImmutableArray<Compare> _lenient;

    /// <param name="transaction">
    /// A transaction that passes <see cref="TransactionRules"/>, with at most <see cref="LenientMax"/> lenient
    /// comparisons per level.
    /// </param>
    public TransactionMessage(KeyLayout layout, Transaction transaction)
    {
        _layout = layout;
        _transaction = transaction;
        _lenient = [.. transaction.Compares.Where(IsLenient)];
        Request = BuildRequest([.. transaction.Compares.Where(compare => !IsLenient(compare)).Select(Message)], 0);
    }

    public TxnRequest Request { get; }

    /// <summary>Returns true if the transaction has too many lenient comparisons.</summary>
    public static bool IsTooLenient(Transaction transaction) =>
        transaction.Compares.Count(IsLenient) > LenientMax
        || transaction.Success.Concat(transaction.Failure).OfType<Operation.Nested>()
            .Any(nested => IsTooLenient(nested.Transaction));

    public TransactionResult Result(TxnResponse response)
    {
        var (succeeded, operations) = ToResult(response);
        return new TransactionResult(succeeded, new Revision(response.Header.Revision), operations);
    }

    private (bool Succeeded, ImmutableArray<OperationResult> Operations) ToResult(TxnResponse response)
    {
        // Each lenient comparison added one level of nesting.
        foreach (var _ in _lenient) response = response.Responses[0].ResponseTxn;
        var executed = response.Succeeded ? _transaction.Success : _transaction.Failure;
        return (
            response.Succeeded,
            [.. executed.Select((operation, index) => ToResult(operation, response.Responses[index]))]);
    }

    /// <summary>
    /// Returns true for a value comparison that succeeds on a missing key. In etcd, those always fail.
    /// </summary>
    private static bool IsLenient(Compare compare) => compare is Compare.Value && TransactionRules.Holds(compare, null);

    /// <summary>
    /// Expresses "the key is missing or the comparison succeeds" as two nested transactions, because etcd only ANDs
    /// comparisons.
    /// </summary>
    private TxnRequest BuildRequest(ImmutableArray<CompareMessage> compares, int lenient)
    {
        if (lenient == _lenient.Length)
        {
            var request = new TxnRequest
            {
                Compare = { compares },
                Success = { _transaction.Success.Select(Message) },
                Failure = { _transaction.Failure.Select(Message) },
            };
            // etcd serves a transaction without operations locally, so a partitioned member would compare stale data.
            if (request.Success.Count == 0) request.Success.Add(NoOp());
            if (request.Failure.Count == 0) request.Failure.Add(NoOp());
            return request;
        }

        var compare = _lenient[lenient];
        var isMissing = new CompareMessage
        {
            Key = _layout.ToEtcdKey(compare.Key.Span),
            RangeEnd = _layout.ToEtcdRangeEnd(compare.End),
            Target = CompareMessage.Types.CompareTarget.Version,
            Result = CompareMessage.Types.CompareResult.Equal,
            Version = 0,
        };
        return new TxnRequest
        {
            Compare = { isMissing },
            Success = { new RequestOp { RequestTxn = BuildRequest(compares, lenient + 1) } },
            Failure = { new RequestOp { RequestTxn = BuildRequest(compares.Add(Message(compare)), lenient + 1) } },
        };
    }

    private RequestOp NoOp() => new() { RequestRange = new RangeRequest { Key = _layout.Pulse, CountOnly = true } };

    private CompareMessage Message(Compare compare)
    {
        var message = new CompareMessage
        {
            Key = _layout.ToEtcdKey(compare.Key.Span),
            RangeEnd = _layout.ToEtcdRangeEnd(compare.End),
            Result = compare.Comparison switch
            {
                Comparison.Equal => CompareMessage.Types.CompareResult.Equal,
                Comparison.NotEqual => CompareMessage.Types.CompareResult.NotEqual,
                Comparison.Less => CompareMessage.Types.CompareResult.Less,
                Comparison.Greater => CompareMessage.Types.CompareResult.Greater,
                _ => throw new InvariantViolationException($"no such comparison: {(int)compare.Comparison}"),
            },
        };
        switch (compare)
        {
            case Compare.CreatedRevision created:
                message.Target = CompareMessage.Types.CompareTarget.Create;
                message.CreateRevision = created.Target.Value;
                break;
            case Compare.ModifiedRevision modified:
                message.Target = CompareMessage.Types.CompareTarget.Mod;
                message.ModRevision = modified.Target.Value;
                break;
            case Compare.Version version:
                message.Target = CompareMessage.Types.CompareTarget.Version;
                message.Version = version.Target;
                break;
            case Compare.Value value:
                message.Target = CompareMessage.Types.CompareTarget.Value;
                message.Value = UnsafeByteOperations.UnsafeWrap(value.Target);
                break;
            case Compare.Lease lease:
                message.Target = CompareMessage.Types.CompareTarget.Lease;
                message.Lease = lease.Target.Value;
                break;
            default:
                throw new InvariantViolationException($"no such comparison: {compare.GetType().Name}");
        }

        return message;
    }

    private RequestOp Message(Operation operation) => operation switch
    {
        Operation.Put put => new RequestOp
        {
            RequestPut = new PutRequest
            {
                Key = _layout.ToEtcdKey(put.Key.Span),
                Value = put.KeepsValue ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(put.Value),
                Lease = put.KeepsLease ? 0 : put.Lease.Value,
                PrevKv = true,
                IgnoreValue = put.KeepsValue,
                IgnoreLease = put.KeepsLease,
            },
        },
        // etcd treats an end at or below the key as an error in some operations and as an empty range in others. A
        // no-op read behaves consistently.
        Operation.Delete delete when IsEmptyRange(delete.Key, delete.End) => NoOp(),
        Operation.Read read when IsEmptyRange(read.Key, read.End) => NoOp(),
        Operation.Delete delete => new RequestOp
        {
            RequestDeleteRange = new DeleteRangeRequest
            {
                Key = _layout.ToEtcdKey(delete.Key.Span),
                RangeEnd = _layout.ToEtcdRangeEnd(delete.End),
                PrevKv = true,
            },
        },
        Operation.Read read => new RequestOp
        {
            RequestRange = new RangeRequest
            {
                Key = _layout.ToEtcdKey(read.Key.Span),
                RangeEnd = _layout.ToEtcdRangeEnd(read.End),
                // In etcd, limit 0 means no limit.
                Limit = read.Limit ?? 0,
                CountOnly = read is { Limit: 0, End: not null },
            },
        },
        Operation.Nested nested => new RequestOp
        {
            RequestTxn = new TransactionMessage(_layout, nested.Transaction).Request,
        },
    };

    private OperationResult ToResult(Operation operation, ResponseOp response)
    {
        switch (operation)
        {
            case Operation.Put:
                return new OperationResult.Put(
                    response.ResponsePut.PrevKv is { } previous ? _layout.ToRecord(previous) : null);
            case Operation.Delete delete when IsEmptyRange(delete.Key, delete.End):
                return new OperationResult.Delete([]);
            case Operation.Read read when IsEmptyRange(read.Key, read.End):
                return new OperationResult.Read([], 0);
            case Operation.Delete:
                return new OperationResult.Delete([.. response.ResponseDeleteRange.PrevKvs.Select(_layout.ToRecord)]);
            case Operation.Read:
                return new OperationResult.Read(
                    [.. response.ResponseRange.Kvs.Select(_layout.ToRecord)], response.ResponseRange.Count);
            case Operation.Nested nested:
                var (succeeded, operations) = new TransactionMessage(
                    _layout, nested.Transaction).ToResult(response.ResponseTxn);
                return new OperationResult.Nested(succeeded, operations);
            default:
                throw new InvariantViolationException($"no such operation: {operation.GetType().Name}");
        }
    }

    private static bool IsEmptyRange(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? end) =>
        end is { IsEmpty: false } bound && key.Span.SequenceCompareTo(bound.Span) >= 0;
}
