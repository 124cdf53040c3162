using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using System.Text.RegularExpressions;

namespace ControlPlane.Cli.Runtime;

/// <summary>What a Windows console shows when a command starts.</summary>
/// <remarks>
/// cmd and PowerShell run scripts in their own process, so the parent does not distinguish a script from a user. The
/// console does: cmd puts the typed line in the title, and any other shell leaves it above the cursor.
/// </remarks>
/// <param name="Programs">The other processes of the console, newest first, without <c>.exe</c>.</param>
/// <param name="Rows">The screen's rows above the cursor, each padded to its width.</param>
internal sealed record WindowsConsole(IReadOnlyList<string> Programs, string Title, IReadOnlyList<string> Rows)
{
    private const int RowsMax = 8, ProcessesMax = 64, StandardError = -12;

    private static readonly string[] Shells = ["cmd", "powershell", "pwsh", "bash", "nu"];

    /// <summary>Call it before the command prints anything, and only if standard error is the console.</summary>
    [SupportedOSPlatform("windows")]
    public static WindowsConsole Read()
    {
        var ids = new int[ProcessesMax];
        var count = Math.Min(GetConsoleProcessList(ids, ids.Length), ids.Length);
        var programs = ids.Take(count).Where(id => id != Environment.ProcessId).Select(NameOf);
        var cursorRow = Console.CursorTop;
        var firstRow = Math.Max(0, cursorRow - RowsMax);
        var rows = Enumerable.Range(firstRow, cursorRow - firstRow).Select(ReadRow);
        return new WindowsConsole([.. programs], Console.Title, [.. rows]);
    }

    /// <summary>Returns whether a user has typed this command at a shell's prompt.</summary>
    /// <param name="program">The executable's name, without <c>.exe</c>.</param>
    public bool ShowsTyped(string program, string firstArgument)
    {
        // make and other tools print a command before they run it.
        if (Programs is not [var parent, ..]) return false;
        if (!Programs.All(name => Shells.Contains(name, StringComparer.OrdinalIgnoreCase))) return false;

        // A batch file echoes its commands with a prompt, but does not put them in the title.
        var line = parent.Equals("cmd", StringComparison.OrdinalIgnoreCase) ? Title : LastLine();
        var pattern = $"""{Regex.Escape(program)}(\.exe)?["']?\s+{Regex.Escape(firstArgument)}(\s|$)""";
        return Regex.IsMatch(line, pattern, RegexOptions.IgnoreCase);
    }

    private static string NameOf(int id)
    {
        try
        {
            using var process = Process.GetProcessById(id);
            return process.ProcessName;
        }
        catch (Exception exited) when (exited is ArgumentException or InvalidOperationException)
        {
            return "";
        }
    }

    private static string ReadRow(int row)
    {
        var cells = new char[Console.BufferWidth];

        // A COORD has the column in its low half.
        ReadConsoleOutputCharacterW(GetStdHandle(StandardError), cells, cells.Length, row << 16, out var count);
        return new string(cells, 0, count);
    }

    [DllImport("kernel32")]
    private static extern int GetConsoleProcessList([Out] int[] ids, int count);

    [DllImport("kernel32")]
    private static extern nint GetStdHandle(int kind);

    [DllImport("kernel32", CharSet = CharSet.Unicode)]
    private static extern int ReadConsoleOutputCharacterW(
        nint console, [Out] char[] cells, int length, int coordinate, out int count);

    // A row that is filled to its end continues in the next.
    private string LastLine()
    {
        var first = Math.Max(0, Rows.Count - 1);
        while (first > 0 && !Rows[first - 1].EndsWith("  ", StringComparison.Ordinal)) first--;
        return string.Concat(Rows.Skip(first));
    }
}
