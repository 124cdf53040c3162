using System.ComponentModel;
using System.Diagnostics;
using ControlPlane.Images.Layers;

namespace ControlPlane.Images;

/// <summary>Turns what <c>docker load</c> accepts into a seekable tar file: a pipe is copied, and gzip, zstd, xz and
/// bzip2 are decompressed.</summary>
internal static class ArchiveInput
{
    private const int TarChecksumOffset = 148;

    // Shorter input is left to the archive's reader, which has more specific errors.
    private const int UncheckedBytes = 1 << 20;

    /// <param name="input">Ownership passes to this method.</param>
    /// <exception cref="InvalidDataException">The input cannot be decompressed.</exception>
    public static async Task<FileStream> OpenAsync(
        Stream input, Func<FileStream> newFile, CancellationToken cancellationToken)
    {
        if (input is not FileStream { CanSeek: true } file)
        {
            await using (input) file = await SpoolAsync(input, newFile, cancellationToken);
        }

        var tool = ToolFor(file);
        var plain = Decompression.Open(file);
        if (plain == file && tool is null) return file;
        await using (plain)
        {
            return tool is null ? await SpoolAsync(plain, newFile, cancellationToken)
                : await DecompressWithAsync(tool, file, newFile, cancellationToken);
        }
    }

    // .NET supports neither format, so run the external tool, as Docker does for xz.
    private static string? ToolFor(FileStream file) => Decompression.Peek(file) switch
    {
        [0xfd, 0x37, 0x7a, 0x58, 0x5a, 0] => "xz",
        [0x42, 0x5a, 0x68, >= 0x31 and <= 0x39, 0x31 or 0x17, _] => "bzip2",
        _ => null,
    };

    // Other input may be endless, and would fill the disk.
    private static void RequireArchive(FileStream file)
    {
        file.Position = 0;
        var isCompressed = Decompression.SuffixOf(file).Length > 0 || ToolFor(file) is not null;
        Span<byte> checksum = stackalloc byte[8];
        file.Position = TarChecksumOffset;
        file.ReadExactly(checksum);
        file.Position = file.Length;
        var digits = checksum.Trim("\0 "u8);
        var isTar = !digits.IsEmpty && !digits.ContainsAnyExceptInRange((byte)'0', (byte)'7');
        if (!isCompressed && !isTar) throw new InvalidDataException("it is not a tar file");
    }

    private static async Task<FileStream> SpoolAsync(
        Stream from, Func<FileStream> newFile, CancellationToken cancellationToken)
    {
        var file = newFile();
        try
        {
            var buffer = new byte[1 << 17];
            while (Decompression.Read(from, buffer) is var count and > 0)
            {
                await file.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
                if (file.Position >= UncheckedBytes && file.Position - count < UncheckedBytes) RequireArchive(file);
            }

            file.Position = 0;
            return file;
        }
        catch
        {
            await file.DisposeAsync();
            throw;
        }
    }

    private static async Task<FileStream> DecompressWithAsync(
        string tool, FileStream packed, Func<FileStream> newFile, CancellationToken cancellationToken)
    {
        using var process = Start(tool);
        var errors = process.StandardError.ReadToEndAsync(cancellationToken);
        var feeding = Task.Run(async () =>
        {
            await using var input = process.StandardInput.BaseStream;
            await packed.CopyToAsync(input, cancellationToken);
        }, cancellationToken);
        try
        {
            var file = await SpoolAsync(process.StandardOutput.BaseStream, newFile, cancellationToken);
            await process.WaitForExitAsync(CancellationToken.None);
            if (process.ExitCode == 0) return file;
            await file.DisposeAsync();
            throw new InvalidDataException((await errors).Trim());
        }
        finally
        {
            process.Kill();
            await feeding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static Process Start(string tool)
    {
        try
        {
            return Launcher.Start(new ProcessStartInfo(tool, ["--decompress", "--stdout"])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            });
        }
        catch (Win32Exception missing)
        {
            throw new InvalidDataException($"it is compressed with {tool}, which is not installed", missing);
        }
    }
}
