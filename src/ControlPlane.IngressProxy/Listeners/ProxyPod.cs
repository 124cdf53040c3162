using System.Security.Cryptography.X509Certificates;
using ControlPlane.Client.Configuration;

namespace ControlPlane.IngressProxy.Listeners;

/// <summary>The identity and credentials of the pod in which the proxy runs.</summary>
/// <param name="Server">The API server that the agent used when it started the pod.</param>
internal sealed record ProxyPod(string Name, string Uid, string NodeName, Uri Server)
{
    // The agent starts the proxy in its token volume. The link works even if the path to it is not accessible.
    private const string TokenVolume = "/proc/self/cwd";

    /// <exception cref="KubeConfigException">The process was not started by an agent.</exception>
    public static ProxyPod FromEnvironment()
    {
        static string Get(string name) => Environment.GetEnvironmentVariable(name) ?? throw new KubeConfigException(
            $"{name} is not set. Agents start this command; create an Ingress instead of running it");

        return new(Get("POD_NAME"), Get("POD_UID"), Get("NODE_NAME"),
            new UriBuilder("https", Get("KUBERNETES_SERVICE_HOST"), int.Parse(Get("KUBERNETES_SERVICE_PORT"))).Uri);
    }

    /// <summary>Reads the cluster's CA certificates, which change when the CA is rotated.</summary>
    public static string ReadAuthorities() => File.ReadAllText($"{TokenVolume}/ca.crt");

    public ClientConfig ConfigTrusting(string authorities)
    {
        var trusted = new X509Certificate2Collection();
        trusted.ImportFromPem(authorities);
        return new()
        {
            Servers = [Server],
            CertificateAuthorities = trusted,
            BearerToken = () => File.ReadAllText($"{TokenVolume}/token"),
            UserAgent = "controlplane-ingress",
        };
    }
}
