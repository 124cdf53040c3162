using System.Formats.Tar;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Deploy;

/// <summary>Makes wheels, so that a build installs its packages although it has no PyPI.</summary>
internal static class PythonPackages
{
    private const string Installed = "/usr/lib/python3/dist-packages";

    /// <summary>Packs a package that Debian has installed on this host, without its translations.</summary>
    public static PythonWheel OfDebian(string name, params string[] requirements)
    {
        var root = $"{Installed}/{name}";
        Assert.SkipUnless(Directory.Exists(root), $"{root} is not installed");
        var anyCase = new EnumerationOptions { MatchCasing = MatchCasing.CaseInsensitive };
        var info = Directory.GetFileSystemEntries(Installed, $"{name}-*-info", anyCase).Single();
        var files = Directory.GetFiles(root, "*", SearchOption.AllDirectories)
            .Where(path => !path.Contains("/__pycache__/") && !IsTranslation(path) && !IsDangling(path))
            .Select(path => (Path.GetRelativePath(Installed, path), File.ReadAllBytes(path)));
        return Of(name, Path.GetFileNameWithoutExtension(info).Split('-')[1], files, requirements);

        static bool IsTranslation(string path) =>
            path.Contains("/locale/") && !path.Contains("/locale/en/") && !path.Contains("/locale/__");

        static bool IsDangling(string path) => File.ResolveLinkTarget(path, returnFinalTarget: true)?.Exists == false;
    }

    public static PythonWheel OfModule(string name, string version, string code) =>
        Of(name, version, [($"{name}.py", Encoding.UTF8.GetBytes(code))]);

    public static PythonWheel Of(
        string name, string version, IEnumerable<(string Path, byte[] Content)> files, params string[] requirements)
    {
        var info = $"{name}-{version}.dist-info";
        var metadata = $"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n"
            + string.Concat(requirements.Select(one => $"Requires-Dist: {one}\n"));
        var all = files.ToList();
        all.Add(($"{info}/METADATA", Encoding.UTF8.GetBytes(metadata)));
        all.Add(($"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"u8.ToArray()));
        all.Add(($"{info}/RECORD", Encoding.UTF8.GetBytes(string.Concat(all.Select(file => $"{file.Path},,\n")))));
        const int HeaderBytesMax = 1024;
        var bytes = new MemoryStream(all.Sum(file => file.Content.Length + HeaderBytesMax));
        using (var zip = new ZipArchive(bytes, ZipArchiveMode.Create, leaveOpen: true))
        {
            foreach (var (path, content) in all)
            {
                var entry = zip.CreateEntry(path, CompressionLevel.NoCompression);
                entry.ExternalAttributes = Convert.ToInt32("100755", 8) << 16;
                using var stream = entry.Open();
                stream.Write(content);
            }
        }

        return new($"{name}-{version}-py3-none-any.whl", bytes.ToArray());
    }
}

internal sealed record PythonWheel(string FileName, byte[] Content)
{
    /// <summary>Returns the file for a test image's <c>/wheels</c>, which stands in for PyPI.</summary>
    public TarEntry ToEntry()
    {
        var entry = TestImage.Text($"wheels/{FileName}", "");
        entry.DataStream = new MemoryStream(Content);
        return entry;
    }

    /// <summary>Serves the file in the package index <c>/v2/INDEX/simple</c>.</summary>
    public void Publish(FakeRegistry registry, string index)
    {
        var file = $"{index}/files/{FileName}";
        var hash = Convert.ToHexStringLower(SHA256.HashData(Content));
        var page = $"<a href=\"/v2/{file}#sha256={hash}\">{FileName}</a>";
        registry.Add(file, Content);
        registry.Add($"{index}/simple/{FileName.Split('-')[0]}/", Encoding.UTF8.GetBytes(page));
    }
}
