using System.CommandLine;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Completion;

/// <summary>
/// <c>controlplane completion</c>: prints a shell completion script. The script calls back into this binary for
/// suggestions.
/// </summary>
internal static class CompletionCommand
{
    // Bash replaces only what follows the last = or : of a word.
    private const string Bash = """
        _controlplane() {
          local line=${COMP_LINE:0:COMP_POINT} found
          local word=${line##* }
          local kept=${word%"${word##*[=:]}"}
          COMPREPLY=()
          while IFS= read -r found; do
            COMPREPLY+=("${found#"$kept"}")
          done < <(controlplane "[suggest]" "$line" 2>/dev/null)
        }
        complete -o default -F _controlplane controlplane
        """;

    private const string Zsh = """
        #compdef controlplane
        _controlplane() {
          local -a found
          found=("${(@f)$(controlplane "[suggest:$CURSOR]" "$BUFFER" 2>/dev/null)}")
          compadd -- $found || _files
        }
        compdef _controlplane controlplane
        """;

    private const string Fish = """
        complete -c controlplane -a '(controlplane "[suggest:"(commandline -C)"]" (commandline -p) 2>/dev/null)'
        """;

    // The parsed command lacks the space before the cursor. Windows PowerShell does not escape an argument's quotes.
    private const string PowerShell = """
        Register-ArgumentCompleter -Native -CommandName controlplane, controlplane.exe -ScriptBlock {
          param($word, $command, $cursor)
          $length = $cursor - $command.Extent.StartOffset
          $line = "$command".PadRight($length).Substring(0, $length).Replace('"', '')
          controlplane '[suggest]' $line 2>$null
        }
        """;

    public static Command Create(Terminal terminal)
    {
        var shell = new Argument<string>("shell") { Description = "bash, zsh, fish or powershell", HelpName = "SHELL" };
        shell.AcceptOnlyFromAmong("bash", "zsh", "fish", "powershell");
        var command = new CommandWithExamples("completion", "Print a shell completion script.", """
            source <(controlplane completion bash)        # in ~/.bashrc
            source <(controlplane completion zsh)         # in ~/.zshrc
            controlplane completion fish | source         # in ~/.config/fish/config.fish
            controlplane completion powershell | Out-String | iex   # in $PROFILE
            """) { shell };
        command.SetAction(parsed => terminal.Out.Unescaped.WriteLine(
            parsed.GetValue(shell) switch { "bash" => Bash, "zsh" => Zsh, "fish" => Fish, _ => PowerShell }));
        return command;
    }
}
