using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Detects Gunicorn's default worker, which needs a proxy that buffers. Ours does not.</summary>
internal static partial class GunicornWorkers
{
    /// <summary>With more than one thread, Gunicorn uses its worker <c>gthread</c>.</summary>
    public const string Threads = "--threads 8";

    /// <summary>Returns whether the command or its configuration file sets the worker class or the threads.</summary>
    public static bool AreChosen(Project project, string command) => ChoicesOf(project, command).Any();

    /// <param name="command">That of the <c>web</c> process, or null.</param>
    public static IEnumerable<string> WarningsOf(Project project, string? command)
    {
        if (command is null || Program().Match(command) is not { Success: true } program) yield break;
        var choices = ChoicesOf(project, command.Contains("GUNICORN_CMD_ARGS") ? command : command[program.Index..]);
        if (choices.Any(value => value is not ("sync" or "1"))) yield break;
        yield return $"web: one slow visitor blocks a synchronous worker of Gunicorn; add {Threads} to its command";
    }

    private static IEnumerable<string> ChoicesOf(Project project, string command)
    {
        var file = ConfigFlag().Match(command) is { Success: true } flag ? flag.Groups["file"].Value : null;
        var config = project.Read(file ?? "gunicorn.conf.py");
        return Flag().Matches(command).Concat(Setting().Matches(config)).Select(one => one.Groups["value"].Value);
    }

    [GeneratedRegex(@"(^|[\s/;&""'])gunicorn3?(?=\s|$)")]
    private static partial Regex Program();

    [GeneratedRegex(@"\s(-c|--config)[\s=]+[""']?(file:)?(\./|/app/)?(?<file>[\w./-]+)")]
    private static partial Regex ConfigFlag();

    [GeneratedRegex(@"[\s""'](-k|--worker-class|--threads)[\s=]*[""']?(?<value>[^\s""']+)")]
    private static partial Regex Flag();

    [GeneratedRegex(@"^[ \t]*(worker_class|threads) *= *[""']?(?<value>[^\s""']+)", RegexOptions.Multiline)]
    private static partial Regex Setting();
}
