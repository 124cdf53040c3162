using System.Buffers.Binary;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Plugins;

/// <summary>Serves unary gRPC calls on a Unix socket, which it removes when it is disposed.</summary>
internal sealed class UnixGrpcServer(WebApplication server, string socket) : IAsyncDisposable
{
    /// <param name="respond">Receives the method and the request's bytes. May throw <see cref="RpcException"/>.</param>
    public static async Task<UnixGrpcServer> StartAsync(
        string socket, Func<string, byte[], CancellationToken, Task<IMessage>> respond)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(socket)!);
        var server = ControlPlane.Platform.WebServers.CreateBuilder(NullLoggerFactory.Instance, TimeSpan.Zero,
            kestrel => kestrel.ListenUnixSocket(socket, listen => listen.Protocols = HttpProtocols.Http2)).Build();
        server.Run(async context =>
        {
            const int prefixBytes = 5;
            using var request = new MemoryStream();
            await context.Request.Body.CopyToAsync(request);
            context.Response.ContentType = "application/grpc";
            try
            {
                var method = Path.GetFileName(context.Request.Path.Value)!;
                var response = await respond(method, request.ToArray()[prefixBytes..], context.RequestAborted);
                byte[] frame = [.. new byte[prefixBytes], .. response.ToByteArray()];
                BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), frame.Length - prefixBytes);
                await context.Response.Body.WriteAsync(frame);
                context.Response.AppendTrailer("grpc-status", "0");
            }
            catch (RpcException failure)
            {
                context.Response.Headers["grpc-status"] = $"{(int)failure.StatusCode}";
                context.Response.Headers["grpc-message"] = Uri.EscapeDataString(failure.Status.Detail);
            }
        });
        await server.StartAsync();
        return new(server, socket);
    }

    public async ValueTask DisposeAsync()
    {
        await server.DisposeAsync();
        if (File.Exists(socket)) File.Delete(socket);
    }
}
