using ControlPlane.Harness;
using ControlPlane.Server.Security;

namespace ControlPlane.Tests.Security;

/// <summary>Gives tests copies of one cluster's keys, because an RSA key takes long to generate.</summary>
internal static class SharedPki
{
    private static readonly Lazy<Dictionary<string, byte[]>> Files = new(Generate);

    public static PkiDirectory CopyTo(string dataDirectory, string[] hosts, TimeProvider time)
    {
        var directory = Directory.CreateDirectory(Path.Combine(dataDirectory, "pki")).FullName;
        foreach (var (name, content) in Files.Value) File.WriteAllBytes(Path.Combine(directory, name), content);
        return PkiDirectory.OpenOrCreate(dataDirectory, hosts, time);
    }

    private static Dictionary<string, byte[]> Generate()
    {
        using var scratch = new Scratch();
        PkiDirectory.OpenOrCreate(scratch.DirectoryPath, [], TimeProvider.System);
        return new DirectoryInfo(scratch["pki"]).GetFiles()
            .ToDictionary(file => file.Name, file => File.ReadAllBytes(file.FullName));
    }
}
