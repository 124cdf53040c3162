using System.Text;
using System.Text.RegularExpressions;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>A local file to import into a database.</summary>
/// <param name="Format"><c>sql</c>, <c>archive</c> or <c>rdb</c>.</param>
internal sealed partial record DatabaseDump(FileStream Content, string Format) : IAsyncDisposable
{
    private const int SampleBytes = 4096, TarMagicOffset = 257;

    public ValueTask DisposeAsync() => Content.DisposeAsync();

    /// <summary>Returns whether pg_dump has written an SQL script. Rewinds the content.</summary>
    public bool IsGenerated()
    {
        var head = new byte[SampleBytes];
        Content.ReadAtLeast(head, head.Length, throwOnEndOfStream: false);
        Content.Position = 0;
        return head.AsSpan().IndexOf("-- PostgreSQL database dump"u8) >= 0;
    }

    /// <exception cref="UserException">The file is missing, is truncated, or is no dump of this engine.</exception>
    public static DatabaseDump Open(string path, DatabaseEngine engine)
    {
        if (Directory.Exists(path))
        {
            throw new UserException($"{path} is a directory; convert it with `pg_restore -f dump.sql {path}`");
        }

        if (!File.Exists(path)) throw new UserException($"{path} does not exist; name a file that has a dump");
        var content = File.OpenRead(path);
        try
        {
            return new(content, FormatOf(content, path, engine));
        }
        catch
        {
            content.Dispose();
            throw;
        }
    }

    private static string FormatOf(FileStream content, string path, DatabaseEngine engine)
    {
        // The end of a pipe cannot be told from the failure of its writer.
        if (!content.CanSeek) throw new UserException($"{path} is not a regular file; save the dump to one");
        var head = Read(0);
        var tail = Read(Math.Max(0, content.Length - SampleBytes));
        content.Position = 0;
        if (head is []) throw new UserException($"{path} is empty; export the data again");
        if (head is [0x1f, 0x8b, ..]) throw new UserException($"{path} is compressed; run gunzip on it first");
        var isSnapshot = head.AsSpan().StartsWith("REDIS"u8) || head.AsSpan().StartsWith("VALKEY"u8);
        if (isSnapshot != (engine == DatabaseEngine.Redis))
        {
            throw new UserException($"{path} is not a dump of {engine.Name}; see `controlplane app db import -h`");
        }

        if (isSnapshot) return "rdb";
        var isTar = head.Length > TarMagicOffset && head.AsSpan(TarMagicOffset).StartsWith("ustar"u8);
        if (isTar || head.AsSpan().StartsWith("PGDMP"u8)) return "archive";
        if (head.AsSpan().IndexOf("-- PostgreSQL database cluster dump"u8) >= 0)
        {
            throw new UserException($"{path} is from pg_dumpall; dump one database with `pg_dump -Fc`");
        }

        // Such a script leaves the staging database, and could drop the live one.
        if (DatabaseStatement().IsMatch(Encoding.Latin1.GetString(head)))
        {
            throw new UserException($"{path} creates or selects a database; dump it again without --create");
        }

        // psql takes the end of a truncated file for the end of the script.
        var isTruncated = head.AsSpan().IndexOf("-- PostgreSQL database dump"u8) >= 0
            && tail.AsSpan().IndexOf("-- PostgreSQL database dump complete"u8) < 0;
        return isTruncated ? throw new UserException($"{path} is truncated; export the data again") : "sql";

        byte[] Read(long position)
        {
            var sample = new byte[SampleBytes];
            content.Position = position;
            return sample[..content.ReadAtLeast(sample, sample.Length, throwOnEndOfStream: false)];
        }
    }

    [GeneratedRegex(@"^(\\c(onnect)?|(drop|create) database)\s", RegexOptions.Multiline | RegexOptions.IgnoreCase)]
    private static partial Regex DatabaseStatement();
}
