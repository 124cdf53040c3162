using System.Text;
using ControlPlane.Etcd.Protocol;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Etcd.Hosting;

/// <summary>A gRPC call, or a watch that was created on an open stream. It never includes values.</summary>
/// <param name="Keys">The operations and their keys, such as <c>put /a</c> or <c>range /a../b</c>.</param>
/// <param name="Error">The gRPC status code, or null on success.</param>
public sealed record AuditedCall(HttpContext Http, IEnumerable<string> Keys, string? Error);

/// <summary>Reports unary calls when they complete, and streams when they open.</summary>
internal sealed class AuditInterceptor(Action<AuditedCall> report) : Interceptor
{
    private const int KeyBytesMax = 1024;

    public override async Task<TResponse> UnaryServerHandler<TRequest, TResponse>(
        TRequest request, ServerCallContext context, UnaryServerMethod<TRequest, TResponse> continuation)
    {
        string? error = null;
        try
        {
            return await continuation(request, context);
        }
        catch (Exception failure)
        {
            error = ((failure as RpcException)?.StatusCode ?? StatusCode.Unknown).ToString();
            throw;
        }
        finally
        {
            report(new(context.GetHttpContext(), KeysOf(request), error));
        }
    }

    public override Task ServerStreamingServerHandler<TRequest, TResponse>(
        TRequest request, IServerStreamWriter<TResponse> responseStream, ServerCallContext context,
        ServerStreamingServerMethod<TRequest, TResponse> continuation)
    {
        report(new(context.GetHttpContext(), KeysOf(request), null));
        return continuation(request, responseStream, context);
    }

    public override Task DuplexStreamingServerHandler<TRequest, TResponse>(
        IAsyncStreamReader<TRequest> requestStream, IServerStreamWriter<TResponse> responseStream,
        ServerCallContext context, DuplexStreamingServerMethod<TRequest, TResponse> continuation)
    {
        var http = context.GetHttpContext();
        report(new(http, [], null));
        return continuation(new WatchReporter<TRequest>(requestStream, http, report), responseStream, context);
    }

    private static IEnumerable<string> KeysOf(object? request) => request switch
    {
        RangeRequest range => [Describe("range", range.Key, range.RangeEnd)],
        PutRequest put => [Describe("put", put.Key, ByteString.Empty)],
        DeleteRangeRequest delete => [Describe("delete", delete.Key, delete.RangeEnd)],
        WatchCreateRequest watch => [Describe("watch", watch.Key, watch.RangeEnd)],
        TxnRequest txn => txn.Compare.Select(compare => Describe("compare", compare.Key, compare.RangeEnd))
            .Concat(txn.Success.Concat(txn.Failure).SelectMany(operation => KeysOf(operation.RequestRange
                ?? operation.RequestPut ?? operation.RequestDeleteRange ?? (object?)operation.RequestTxn))),
        _ => [],
    };

    private static string Describe(string operation, ByteString key, ByteString end) =>
        $"{operation} {Show(key)}{(end.IsEmpty ? "" : $"..{Show(end)}")}";

    private static string Show(ByteString key) =>
        Encoding.UTF8.GetString(key.Span[..Math.Min(key.Length, KeyBytesMax)]);

    private sealed class WatchReporter<T>(IAsyncStreamReader<T> requests, HttpContext http, Action<AuditedCall> report)
        : IAsyncStreamReader<T>
    {
        public T Current => requests.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await requests.MoveNext(cancellationToken)) return false;
            if (Current is WatchRequest { CreateRequest: { } watch }) report(new(http, KeysOf(watch), null));
            return true;
        }
    }
}
