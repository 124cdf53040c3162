using System.Runtime.InteropServices;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Platform;

/// <summary>Defers reading the system's root CAs until a connection needs them (ADR 198).</summary>
/// <remarks>
/// On Linux, .NET parses all of them before it builds any certificate chain, even one that must end at the cluster's
/// own CA. That is most of the CPU time of a command.
/// </remarks>
internal static partial class SystemRoots
{
    private const string FileVariable = "SSL_CERT_FILE";
    private const string DirectoryVariable = "SSL_CERT_DIR";

    // .NET reads this too, because not every distribution fills OpenSSL's default directory.
    private const string CommonDirectory = "/etc/ssl/certs";

    /// <summary>The roots that <see cref="HttpHandlers"/> verifies against. Null if .NET has its own copy.</summary>
    public static RootStore? Deferred { get; private set; }

    /// <summary>
    /// Leaves .NET's store of system roots empty for the life of the process. Afterward, only the handlers of
    /// <see cref="HttpHandlers"/> accept a certificate from a public CA.
    /// </summary>
    /// <remarks>
    /// Call it before any thread or child is started, because it changes the environment until it returns.
    /// </remarks>
    public static void Defer()
    {
        if (!OperatingSystem.IsLinux() || !OpenSsl.IsInstalled) return;

        // .NET reads both variables once, when it first fills its store.
        using (new EmptiedVariable(FileVariable))
        using (new EmptiedVariable(DirectoryVariable))
        {
            using var store = new X509Store(StoreName.Root, StoreLocation.LocalMachine, OpenFlags.ReadOnly);
            _ = store.Certificates;
        }

        Deferred = new RootStore(FindPaths, TimeProvider.System);
    }

    private static string[] FindPaths()
    {
        var file = Environment.GetEnvironmentVariable(FileVariable) ?? OpenSsl.DefaultCertificateFile;
        if (Environment.GetEnvironmentVariable(DirectoryVariable) is { } directories)
        {
            return [file, .. directories.Split(':')];
        }

        var directory = OpenSsl.DefaultCertificateDirectory;
        return [file, RootStore.HasCertificates(directory) ? directory : CommonDirectory];
    }

    [LibraryImport("libc", EntryPoint = "getenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint GetVariable(string name);

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetVariable(string name, ReadOnlySpan<byte> terminatedValue, int overwrite);

    [LibraryImport("libc", EntryPoint = "unsetenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int UnsetVariable(string name);

    /// <summary>
    /// Empties a variable of the C library, which <see cref="Environment"/> cannot change. Disposing restores it.
    /// </summary>
    private sealed class EmptiedVariable : IDisposable
    {
        private readonly string _name;
        private readonly byte[]? _terminatedValue;

        public unsafe EmptiedVariable(string name)
        {
            _name = name;
            var value = (byte*)GetVariable(name);
            if (value is not null) _terminatedValue = [.. MemoryMarshal.CreateReadOnlySpanFromNullTerminated(value), 0];
            _ = SetVariable(name, [0], overwrite: 1);
        }

        public void Dispose() =>
            _ = _terminatedValue is null ? UnsetVariable(_name) : SetVariable(_name, _terminatedValue, overwrite: 1);
    }
}
