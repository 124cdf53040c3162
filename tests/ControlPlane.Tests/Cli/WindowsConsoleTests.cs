using ControlPlane.Cli.Runtime;

namespace ControlPlane.Tests.Cli;

[Trait("System", "Any")]
public sealed class WindowsConsoleTests
{
    private const string Delete = "controlplane delete pvc keep";

    [Theory]
    [InlineData(true, "pwsh", "", $@"PS C:\> {Delete}")]
    [InlineData(true, "pwsh cmd", "", @"PS C:\> & 'C:\bin\ControlPlane.exe' delete pvc keep")]
    [InlineData(true, "powershell", "", $@"PS C:\Users\ann\projects\shop> {Delete} --namespace a-long-name")]
    [InlineData(true, "cmd", $"Command Prompt - {Delete}", $@"C:\>{Delete}")]
    [InlineData(false, "cmd", "Command Prompt - clean.bat", $@"C:\>{Delete}")]
    [InlineData(false, "pwsh", "", @"PS C:\controlplane> .\controlplane-delete.ps1")]
    [InlineData(false, "pwsh", "", $"PS C:\\> {Delete}\nPS C:\\> .\\clean.ps1")]
    [InlineData(false, "make pwsh", "", Delete)]
    [InlineData(false, "pwsh", "", "")]
    [InlineData(false, "", "", Delete)]
    public void Only_a_typed_command_is_asked(bool isTyped, string programs, string title, string screen)
    {
        const int Width = 40;
        var rows = screen.Split('\n').SelectMany(line => line.Chunk(Width))
            .Select(row => new string(row).PadRight(Width));
        var console = new WindowsConsole(programs.Split(' ', StringSplitOptions.RemoveEmptyEntries), title, [.. rows]);
        Assert.Equal(isTyped, console.ShowsTyped("controlplane", "delete"));
    }
}
