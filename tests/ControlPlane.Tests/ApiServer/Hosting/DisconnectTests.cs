using System.Net;
using System.Threading.Channels;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Tests.ApiServer.Hosting;

public sealed class DisconnectTests
{
    [Theory]
    [InlineData("/api/v1/namespaces/default/configmaps")]
    [InlineData("/controlplane/v1/join")]
    public async Task A_request_that_is_reset_during_its_upload_is_recorded_as_499(string path)
    {
        using var scratch = new Scratch();
        var pki = PkiDirectory.OpenOrCreate(scratch["s"], ["127.0.0.1"], TimeProvider.System);
        var log = new Log(path);
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { ServerCertificate = pki.Certificate, Nodes = pki.Nodes, Logging = log },
            new LocalStore(), CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
        using var client = new HttpClient(new SocketsHttpHandler { SslOptions = ClientTls.AcceptingAnyServer() })
        {
            BaseAddress = host.Addresses[0],
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultRequestHeaders = { Authorization = new("Bearer", ServerFixture.AdminToken), ExpectContinue = true },
        };

        // The failed read races with the cancellation of RequestAborted.
        for (var round = 0; round < 200; round++)
        {
            using var body = new FailingContent { Headers = { ContentType = new("application/json") } };
            await Assert.ThrowsAsync<HttpRequestException>(() => client.PostAsync(path, body));
            var line = await log.Lines.Reader.ReadAsync().AsTask().OrTimeoutAsync();
            Assert.Contains("by admin: 499", line, StringComparison.Ordinal);
        }
    }

    private sealed class FailingContent : HttpContent
    {
        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            await stream.WriteAsync("{"u8.ToArray());
            throw new IOException();
        }

        protected override bool TryComputeLength(out long length) => (length = 100) > 0;
    }

    private sealed class Log(string path) : ILoggerFactory
    {
        public Channel<string> Lines { get; } = Channel.CreateUnbounded<string>();

        public ILogger CreateLogger(string categoryName) => new LineLogger(line =>
        {
            if (line.Contains($" {path} by ", StringComparison.Ordinal)) Lines.Writer.TryWrite(line);
        });

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose() => Lines.Writer.TryComplete();
    }
}
