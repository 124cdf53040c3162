using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace ControlPlane.Apps.Versions;

/// <summary>Turns a line of a Procfile into the command of a container.</summary>
internal static partial class ProcessCommand
{
    // Runs $0, and forwards the image's stop signal, which shells, scripts and npm do not. A single program gets it
    // first, so that it can stop its own children. A compound line has a trap, which makes its shell wait. The
    // container exits once the process group is empty.
    private const string SignalForwarder = """
        others() {
          for file in /proc/[0-9]*/stat; do
            read -r stat <$file && set -- ${stat##*) } && [ $3 = $$ -a $1 != Z -a ${stat%% *} != $$ ] && return
          done
        }
        stop() {
          trap '' TERM INT QUIT WINCH
          if [ "$guard" ]; then kill -TERM -$$ || kill -TERM $!; else kill -$1 $!; fi
          wait $!; code=$?
          [ "$guard" ] || kill -TERM -$$
          while others; do sleep 0.1; done
          exit $code
        } 2>/dev/null
        trap 'stop TERM' TERM; trap 'stop INT' INT; trap 'stop QUIT' QUIT; trap 'stop WINCH' WINCH
        unset guard; [ "${0%% *}" = exec ] || guard="trap 'wait; exit' TERM; "
        /bin/sh -c "$guard$0" & wait $!
        """;

    /// <param name="line">A shell command, or <see cref="AppVersion.EntryPoint"/>.</param>
    /// <param name="launcher">The words that precede the shell.</param>
    public static void Set(JsonObject container, string line, string[] launcher)
    {
        if (line == AppVersion.EntryPoint)
        {
            container.Remove("command");
            return;
        }

        // Kubernetes expands $(NAME) and $$.
        string[] script =
            [SignalForwarder.ReplaceLineEndings("\n"), NeedsShell().IsMatch(line) ? line : $"exec {line}"];
        var escaped = script.Select(part => ExpandedDollar().Replace(part, _ => "$$"));
        container.SetTexts("command", [.. launcher, "/bin/sh", "-c", .. escaped]);
    }

    // Lists, pipes, assignments and built-ins. The & of a redirection is none of these.
    [GeneratedRegex(
        @"[;|\n]|(?<![<>])&|^(\(|\w+=|(exec|exit|eval|echo|true|false|test|command|source|cd|[.:!\[])(\s|$))")]
    private static partial Regex NeedsShell();

    [GeneratedRegex(@"\$(?=[$(])")]
    private static partial Regex ExpandedDollar();
}
