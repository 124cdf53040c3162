using System.Runtime.InteropServices;

namespace ControlPlane.Platform;

/// <summary>The host's OpenSSL. .NET loads it on first use, and aborts the process if it is missing.</summary>
internal static class OpenSsl
{
    private static readonly nint Library = Load();

    public static bool IsInstalled => Library != 0;

    /// <summary>The file of root certificates that the distribution has compiled in.</summary>
    public static string DefaultCertificateFile => CallForString("X509_get_default_cert_file");

    /// <summary>The directory of root certificates that the distribution has compiled in.</summary>
    public static string DefaultCertificateDirectory => CallForString("X509_get_default_cert_dir");

    private static nint Load()
    {
        string?[] versions = [Environment.GetEnvironmentVariable("DOTNET_OPENSSL_VERSION_OVERRIDE"), "3", "1.1", "4"];
        foreach (var version in versions.OfType<string>())
        {
            if (NativeLibrary.TryLoad($"libssl.so.{version}", out var library)) return library;
        }

        return 0;
    }

    // The lookup includes libcrypto, on which libssl depends.
    private static unsafe string CallForString(string name)
    {
        var function = (delegate* unmanaged<nint>)NativeLibrary.GetExport(Library, name);
        return Marshal.PtrToStringUTF8(function()) ?? "";
    }
}
