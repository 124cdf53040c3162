using System.Text;

namespace ControlPlane.Platform;

/// <summary>
/// Reads a user's file or standard input into memory, up to a limit. Either may be a pipe or a device that never ends.
/// </summary>
internal static class BoundedInput
{
    /// <summary>The limit of kubeconfigs, settings, keys, certificates and tokens.</summary>
    public const int ConfigBytesMax = 16 << 20;

    private const int LineLengthMax = 64 << 10;
    private const int ChunkSizeBytes = 16 << 10;

    private static readonly UTF8Encoding StrictUtf8 = new(true, throwOnInvalidBytes: true);

    /// <returns>Null if the stream has more than <paramref name="sizeMaxBytes"/>.</returns>
    public static byte[]? ReadOrNull(Stream input, int sizeMaxBytes)
    {
        if (input.CanSeek && input.Length - input.Position > sizeMaxBytes) return null;
        using var content = new MemoryStream();
        var chunk = new byte[ChunkSizeBytes];
        while (input.Read(chunk) is > 0 and var count)
        {
            if (content.Length + count > sizeMaxBytes) return null;
            content.Write(chunk, 0, count);
        }

        return content.ToArray();
    }

    /// <param name="name">The input's name in the error.</param>
    /// <param name="sizeMaxBytes">A whole number of MiB.</param>
    /// <exception cref="IOException">The input is too large or unreadable.</exception>
    public static byte[] ReadBytes(Stream input, string name, int sizeMaxBytes) =>
        ReadOrNull(input, sizeMaxBytes) ?? throw new IOException(
            $"{name} is larger than {sizeMaxBytes >> 20} MiB; check that it is the right input, or split it up");

    /// <exception cref="IOException">The file is too large or unreadable.</exception>
    public static byte[] ReadBytes(string path, int sizeMaxBytes = ConfigBytesMax)
    {
        using var file = File.OpenRead(path);
        return ReadBytes(file, path, sizeMaxBytes);
    }

    /// <exception cref="IOException">The file is too large, unreadable or no text.</exception>
    public static string ReadText(string path) => Decode(ReadBytes(path), path);

    /// <summary>Decodes UTF-8, or the encoding of a byte order mark, and drops that mark.</summary>
    /// <param name="name">The input's name in the error.</param>
    /// <exception cref="NotTextException">The input has an invalid byte, or a NUL.</exception>
    public static string Decode(byte[] bytes, string name)
    {
        using var reader = new StreamReader(new MemoryStream(bytes), StrictUtf8);
        try
        {
            var text = reader.ReadToEnd();
            return text.Contains('\0') ? throw NotTextException.At('\0', text, name) : text;
        }
        catch (DecoderFallbackException)
        {
            throw NotTextException.At('\uFFFD', Encoding.UTF8.GetString(bytes), name);
        }
    }

    /// <summary>Splits <see cref="ReadText"/> at each line ending. There is at least one line.</summary>
    public static string[] ReadLines(string path) =>
        ReadText(path).Split(["\r\n", "\r", "\n"], StringSplitOptions.None);

    /// <summary>Reads one line of standard input, without its LF or CRLF. Returns null at the end.</summary>
    /// <exception cref="UserException">The line is too long.</exception>
    public static Task<string?> ReadLineAsync(TextReader input, CancellationToken stop)
    {
        // A read of the console ignores cancellation.
        return Task.Run(() => ReadLine(input), stop).WaitAsync(stop);
    }

    private static string? ReadLine(TextReader input)
    {
        var next = input.Read();
        if (next < 0) return null;
        var line = new StringBuilder();
        for (; next is >= 0 and not '\n'; next = input.Read())
        {
            if (line.Length == LineLengthMax)
            {
                throw new UserException($"standard input has a line that is larger than {LineLengthMax >> 10} KiB; "
                    + "check that it is the right input");
            }

            line.Append((char)next);
        }

        return line.ToString().TrimEnd('\r');
    }
}
