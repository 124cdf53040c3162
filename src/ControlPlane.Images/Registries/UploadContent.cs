using System.Net;

namespace ControlPlane.Images.Registries;

/// <summary>A request body that reports its progress and can be sent repeatedly.</summary>
/// <param name="source">Seekable. Not disposed.</param>
internal sealed class UploadContent(Stream source) : HttpContent
{
    /// <summary>Called with the number of bytes sent so far.</summary>
    public Action<long>? OnProgress { get; set; }

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override async Task SerializeToStreamAsync(
        Stream stream, TransportContext? context, CancellationToken cancellationToken)
    {
        source.Position = 0;
        var buffer = new byte[1 << 16];
        while (await source.ReadAsync(buffer, cancellationToken) is var count and > 0)
        {
            await stream.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
            OnProgress?.Invoke(source.Position);
        }
    }

    protected override bool TryComputeLength(out long length)
    {
        length = source.Length;
        return true;
    }
}
