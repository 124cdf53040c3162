using System.IO.Pipelines;
using ControlPlane.ApiServer.Http;
using Microsoft.AspNetCore.Connections;

namespace ControlPlane.Tests.ApiServer.Http;

public sealed class ChunkedWriterTests
{
    [Fact]
    public async Task Writing_stops_when_the_client_disconnects()
    {
        var connection = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        var response = new byte[10 * ChunkedWriter.SizeBytes];
        await connection.Writer.WriteChunkedAsync(response, CancellationToken.None);
        await connection.Reader.CompleteAsync();

        await Assert.ThrowsAsync<ConnectionAbortedException>(
            () => connection.Writer.WriteChunkedAsync(response, CancellationToken.None).AsTask());
        await Assert.ThrowsAsync<ConnectionAbortedException>(
            () => connection.Writer.SendAsync(CancellationToken.None).AsTask());
    }
}
