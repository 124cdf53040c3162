using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Pki;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Server.Security;

/// <summary>Writes the administrator's kubeconfig, with embedded certificates so that the file is portable.</summary>
internal static class AdminKubeConfig
{
    /// <param name="servers">The server URLs. kubectl uses the first.</param>
    public static void Write(string path, IReadOnlyList<Uri> servers, PkiDirectory identity) =>
        Write(path, servers, identity.AuthorityPem, identity.Admin);

    /// <summary>Replaces the credentials in the file, if it exists and is the administrator's.</summary>
    public static void Update(string path, string authorityPem, IssuedCertificate admin)
    {
        if (File.Exists(path) && TryLoad(path) is { ClientCertificate: { } certificate } existing
            && certificate().GetNameInfo(X509NameType.SimpleName, false) == PkiDirectory.AdminName)
        {
            Write(path, existing.Servers, authorityPem, admin);
        }
    }

    /// <summary>Changes a server's address in the file.</summary>
    public static void ReplaceServer(string path, Uri former, Uri current) => AtomicFile.WriteSecret(
        path, File.ReadAllText(path).Replace($"https://{former.Authority}", $"https://{current.Authority}"));

    /// <summary>Writes the file unless it already has the current certificate and the server's port. Server addresses
    /// from <c>controlplane init</c> are kept.</summary>
    /// <returns>The file's full path.</returns>
    public static string Refresh(string path, Uri server, PkiDirectory identity)
    {
        path = Path.GetFullPath(path);
        var existing = TryLoad(path);
        if (existing?.Servers.Any(known => known.Port == server.Port) != true) Write(path, [server], identity);
        else if (existing.ClientCertificate?.Invoke().ExportCertificatePem() != identity.Admin.CertificatePem)
        {
            Write(path, existing.Servers, identity);
        }

        return path;
    }

    public static string ToYaml(IReadOnlyList<Uri> servers, string authorityPem, IssuedCertificate admin) =>
        KubeConfigWriter.ToYaml(
            "controlplane", PkiDirectory.AdminName, servers, authorityPem, admin.CertificatePem, admin.KeyPem);

    private static void Write(string path, IReadOnlyList<Uri> servers, string authorityPem, IssuedCertificate admin) =>
        AtomicFile.WriteSecret(path, ToYaml(servers, authorityPem, admin));

    private static ClientConfig? TryLoad(string path)
    {
        try
        {
            return KubeConfig.Load(path).Resolve();
        }
        catch (KubeConfigException)
        {
            return null;
        }
    }
}
