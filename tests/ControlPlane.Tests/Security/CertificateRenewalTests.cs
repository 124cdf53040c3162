using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Etcd.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using ControlPlane.Tests.Replica.Hosting;
using Microsoft.Extensions.Time.Testing;
using PkiDirectory = ControlPlane.Server.Security.PkiDirectory;

namespace ControlPlane.Tests.Security;

/// <summary>Simulates a server that runs for a year.</summary>
public sealed class CertificateRenewalTests : IDisposable
{
    private const int Days = 340;

    private readonly string _directory = Directory.CreateTempSubdirectory("renewal").FullName;

    // The clock starts in the past and ends today, because TLS handshakes use the system clock.
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow.AddDays(-Days));

    public void Dispose() => Directory.Delete(_directory, true);

    [Fact]
    public async Task Every_open_port_presents_the_renewed_certificate()
    {
        var identity = PkiDirectory.OpenOrCreate(_directory, ["known.example"], _time);
        var anyPort = new IPEndPoint(IPAddress.Loopback, 0);
        var trust = identity.Trust;
        await using var api = await ApiServerHost.StartAsync(
            new() { Listen = [anyPort], ServerCertificate = identity.Certificate, ClientTrust = trust },
            new LocalStore(), CancellationToken.None);
        await using var etcd = await EtcdHost.StartAsync(
            new EtcdHostOptions { Listen = anyPort, Tls = new EtcdTls(identity.Certificate, trust, _ => true) },
            new LocalStore(), null, CancellationToken.None);
        await using var members = await HostGroup.StartAsync(
            1, options => options with { Tls = new PeerTls(identity.Certificate, trust) });
        int[] ports = [api.Addresses[0].Port, etcd.Url.Port, IPEndPoint.Parse(members.Options(0).PeerListen!).Port];
        var old = identity.Certificate.Current;
        var oldAdmin = identity.Admin;
        foreach (var port in ports) Assert.Equal(old.Thumbprint, (await PresentedAsync(port, identity)).Thumbprint);

        var notices = new List<string>();
        var logger = new LineLogger(notices.Add);
        await using var tasks = new TaskSupervisor(logger, _time);
        new CertificateRenewal(identity, _time, logger).Start(tasks);
        _time.Advance(TimeSpan.FromDays(Days));
        await Eventually.UntilAsync(() => identity.Certificate.Current != old, () => "the certificate is not renewed");

        foreach (var port in ports)
        {
            using var presented = await PresentedAsync(port, identity);
            Assert.True(presented.NotAfter > DateTime.Now.AddDays(Days));
            // The certificate keeps its original names.
            Assert.True(presented.MatchesHostname("known.example"));
        }

        await tasks.DisposeAsync();
        Assert.NotEqual(oldAdmin, identity.Admin);
        Assert.Contains("kubeconfigs with the old administrator certificate work until", Assert.Single(notices));
        Assert.False(identity.TryRenew(out _));
        // The next start loads the renewed certificate.
        Assert.Equal(identity.Server, PkiDirectory.OpenOrCreate(_directory, [], _time).Server);
    }

    [Fact]
    public void Host_names_survive_a_renewal_at_startup()
    {
        PkiDirectory.OpenOrCreate(_directory, ["known.example"], _time);
        _time.Advance(TimeSpan.FromDays(Days));
        Assert.True(
            PkiDirectory.OpenOrCreate(_directory, ["127.0.0.1"], _time).Certificate.Current.MatchesHostname(
                "known.example"));
    }

    private static async Task<X509Certificate2> PresentedAsync(int port, PkiDirectory identity)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, port);
        await using var secured = new SslStream(client.GetStream());
        await secured.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
        {
            TargetHost = "127.0.0.1",
            ClientCertificates = [identity.Certificate.Current],
            RemoteCertificateValidationCallback = (_, _, _, _) => true,
        });
        return new X509Certificate2(secured.RemoteCertificate!);
    }
}
