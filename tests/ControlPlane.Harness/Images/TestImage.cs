using System.Diagnostics;
using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Images;

namespace ControlPlane.Harness.Images;

/// <summary>An image built in memory.</summary>
internal sealed class TestImage
{
    private TestImage(JsonObject manifest, byte[] config, IReadOnlyList<byte[]> layers)
    {
        Manifest = Encoding.UTF8.GetBytes(manifest.ToJsonString());
        Config = config;
        Layers = layers;
    }

    public byte[] Manifest { get; }

    public byte[] Config { get; }

    /// <summary>The layers as they are transferred.</summary>
    public IReadOnlyList<byte[]> Layers { get; }

    public string Digest => ContentDigest.Of(Manifest).ToString();

    /// <param name="program">The <c>config</c> section of the image configuration.</param>
    /// <param name="layers">The tar archives, from the lowest to the highest.</param>
    /// <param name="pack">Compresses a layer. Null for no compression.</param>
    public static TestImage Of(JsonObject program, IReadOnlyList<byte[]> layers, Func<byte[], byte[]>? pack = null)
    {
        program["Env"] ??= new JsonArray("PATH=/usr/sbin:/usr/bin:/sbin:/bin");
        var config = Encoding.UTF8.GetBytes(new JsonObject
        {
            ["os"] = "linux",
            ["architecture"] = ImageManifest.Architecture,
            ["config"] = program,
            ["rootfs"] = new JsonObject
            {
                ["type"] = "layers",
                ["diff_ids"] = new JsonArray([.. layers.Select(layer => (JsonNode)ContentDigest.Of(layer).ToString())]),
            },
        }.ToJsonString());
        var packed = layers.Select(layer => pack is null ? layer : pack(layer)).ToList();
        return new(new JsonObject()
        {
            ["schemaVersion"] = 2,
            ["mediaType"] = "application/vnd.oci.image.manifest.v1+json",
            ["config"] = Typed(config, "config.v1+json"),
            ["layers"] = new JsonArray([.. packed.Select(layer => Typed(layer, "layer.v1.tar"))]),
        }, config, packed);

        static JsonObject Typed(byte[] content, string type)
        {
            var descriptor = Descriptor(content);
            descriptor["mediaType"] = $"application/vnd.oci.image.{type}{(content is [0x1f, 0x8b, ..] ? "+gzip" : "")}";
            return descriptor;
        }
    }

    /// <summary>Builds an image of this host's nginx, which serves one page from <c>/www</c>.</summary>
    public static TestImage Nginx(string page)
    {
        const string Settings = """
            daemon off; user web; pid /nginx.pid; error_log stderr; events {}
            http { access_log /dev/stdout; server { listen 80; root /www; } }
            """;
        var site = Layer(Text("etc/nginx/nginx.conf", Settings), Text("etc/passwd", "web:x:101:101::/:\n"),
            Text("etc/group", "web:x:101:\n"), DirectoryEntry("var/lib/nginx"), Text("www/index.html", page));
        return Of(new() { ["Cmd"] = new JsonArray(FindBinary("nginx")) }, [Binaries("nginx"), site], Gzip);
    }

    public static JsonObject Descriptor(byte[] content) =>
        new() { ["digest"] = ContentDigest.Of(content).ToString(), ["size"] = content.Length };

    /// <summary>Builds a tar archive of these entries.</summary>
    public static byte[] Layer(params ReadOnlySpan<TarEntry> entries)
    {
        // Without room for the headers, the stream would double after the last byte of a large file.
        const int HeaderBytesMax = 4096;
        var capacity = entries.ToArray().Sum(entry => entry.Length + HeaderBytesMax);
        var bytes = new MemoryStream((int)capacity);
        using (var writer = new TarWriter(bytes, leaveOpen: true))
        {
            foreach (var entry in entries) writer.WriteEntry(entry);
        }

        return bytes.ToArray();
    }

    public static TarEntry Text(string name, string text) => new PaxTarEntry(TarEntryType.RegularFile, name)
    {
        DataStream = new MemoryStream(Encoding.UTF8.GetBytes(text)),
        Mode = (UnixFileMode)0x1a4,
    };

    public static TarEntry Link(TarEntryType type, string name, string target) =>
        new PaxTarEntry(type, name) { LinkName = target };

    public static TarEntry DirectoryEntry(string name, int mode = 0x1ed) =>
        new PaxTarEntry(TarEntryType.Directory, name) { Mode = (UnixFileMode)mode };

    public static byte[] Gzip(byte[] plain)
    {
        var packed = new MemoryStream();
        using (var stream = new GZipStream(packed, CompressionLevel.Fastest)) stream.Write(plain);
        return packed.ToArray();
    }

    public static byte[] Zstd(byte[] plain)
    {
        using var packed = new MemoryStream();
        using (var zstd = new ZstandardStream(packed, CompressionMode.Compress)) zstd.Write(plain);
        return packed.ToArray();
    }

    /// <summary>Returns the path of a binary on this host, or null.</summary>
    public static string? FindBinary(string name) => ((string[])["/usr/bin", "/bin", "/usr/sbin", "/sbin"])
        .Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists);

    /// <summary>
    /// Builds a layer from this host's binaries and their libraries, so that nothing has to be downloaded.
    /// </summary>
    public static byte[] Binaries(params ReadOnlySpan<string> names)
    {
        var files = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var name in names)
        {
            var program = FindBinary(name) ?? throw new FileNotFoundException($"{name} is not installed");
            files.Add(program);
            var list = new ProcessStartInfo("ldd", [program]) { RedirectStandardOutput = true };
            using var libraries = Process.Start(list)!;
            foreach (var word in libraries.StandardOutput.ReadToEnd().Split([' ', '\t', '\n']))
            {
                if (word.StartsWith('/')) files.Add(word);
            }
        }

        var bytes = new MemoryStream();
        using (var writer = new TarWriter(bytes, leaveOpen: true))
        {
            foreach (var file in files)
            {
                writer.WriteEntry(new PaxTarEntry(TarEntryType.RegularFile, file)
                {
                    DataStream = new MemoryStream(File.ReadAllBytes(file)),
                    Mode = (UnixFileMode)0x1ed,
                });
            }
        }

        return bytes.ToArray();
    }
}
