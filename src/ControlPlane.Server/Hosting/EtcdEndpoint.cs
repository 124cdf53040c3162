using System.Net;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Logging;
using ControlPlane.Etcd.Hosting;
using ControlPlane.Replica.Hosting;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Hosting;

/// <summary>
/// Serves a server's store over the etcd v3 API, as configured by <c>--etcd-listen</c> and <c>--etcd-tls</c>.
/// </summary>
internal static class EtcdEndpoint
{
    /// <exception cref="UserException">The port is in use.</exception>
    public static async Task<EtcdHost> StartAsync(ServerSettings settings, ApiServerHost api,
        PkiDirectory identity, ReplicaHost store, ConsoleLog log, CancellationToken cancellationToken)
    {
        var listen = settings.Get(ServerFlags.EtcdListen);
        var hasTls = settings.Get(ServerFlags.EtcdTls);
        if (!hasTls)
        {
            var who = IPAddress.IsLoopback(listen.Address)
                ? "every user and process on this host" : "anyone who can reach this host";
            log.LogWarning(
                "--etcd-tls false exposes the whole store at {Address}: {Who} can read and write everything, "
                    + "including Secrets, without a certificate", listen, who);
        }

        try
        {
            return await EtcdHost.StartAsync(
                new EtcdHostOptions
                {
                    Listen = listen,
                    HasSecurePeers = true,
                    PublishesUrls = true,
                    Logger = log.For("etcd"),
                    Metrics = api.Metrics.ServeAsync,
                    Audit = api.Audit is { } audit ? audit.LogEtcdCall : null,
                    Tls = hasTls ? new(identity.Certificate, identity.Trust, IsAdministrator) : null,
                },
                store,
                api.Images?.Members ?? store,
                cancellationToken);
        }
        catch (IOException taken) when (WebServers.IsPortInUse(taken))
        {
            throw new UserException($"cannot serve the etcd API on {listen}: another process is using that "
                + "port. Choose another --etcd-listen (port 0 is any free port), or stop that process.");
        }
    }

    /// <summary>Prints the etcd endpoint and the environment variables that etcdctl needs to authenticate.</summary>
    public static void Print(Uri url, string dataDirectory, TerminalWriter output)
    {
        var endpoint = url.GetLeftPart(UriPartial.Authority);
        output.WriteLine($"etcd: {endpoint}");
        if (url.Scheme != Uri.UriSchemeHttps) return;
        string Pki(string file) => Path.GetFullPath(Path.Combine(dataDirectory, "pki", file));
        output.WriteLine($"export ETCDCTL_API=3 ETCDCTL_ENDPOINTS={endpoint} ETCDCTL_CACERT={Pki("ca.crt")} "
            + $"ETCDCTL_CERT={Pki("admin.crt")} ETCDCTL_KEY={Pki("admin.key")}");
    }

    // Agent certificates come from the same CA, but only the API server authorizes per object. Access here is all or
    // nothing.
    private static bool IsAdministrator(X509Certificate2 certificate) =>
        certificate.SubjectName.EnumerateRelativeDistinguishedNames().Any(name =>
            name.GetSingleElementType().Value == "2.5.4.10" && name.GetSingleElementValue() == "system:masters");
}
