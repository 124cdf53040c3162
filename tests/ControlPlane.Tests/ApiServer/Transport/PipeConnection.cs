using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace ControlPlane.Tests.ApiServer.Transport;

/// <summary>A connection whose input the test writes. The server's reads continue on the test's thread.</summary>
internal sealed class PipeConnection : DefaultConnectionContext, IDuplexPipe
{
    private readonly Pipe _input = new(new PipeOptions(readerScheduler: PipeScheduler.Inline,
        useSynchronizationContext: false));

    public PipeConnection() => Transport = this;

    public PipeReader Input => _input.Reader;

    public PipeWriter Output { get; } = PipeWriter.Create(Stream.Null);

    public async Task SendAsync() => await _input.Writer.WriteAsync("hello"u8.ToArray());
}
