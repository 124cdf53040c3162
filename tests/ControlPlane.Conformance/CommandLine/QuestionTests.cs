using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Types commands into an interactive shell on a pseudo-terminal, and checks which of them ask.</summary>
public sealed class QuestionTests(DevServer server) : IClassFixture<DevServer>
{
    private const string Question = "Continue? [y/N]";

    // Stand-ins that have sudo's name and arrange processes as it does. The first stays in the command's process group.
    // The second starts the command on a new terminal, as use_pty does.
    private const string Sudo = "plain/sudo -c \"$DELETE; exit\"";
    private const string SudoWithPty = "pty/sudo -qec \"exec $DELETE\" /dev/null";

    [Theory]
    [InlineData("$DELETE")]
    [InlineData("$DELETE | cat")]
    [InlineData(Sudo)]
    [InlineData(SudoWithPty)]
    public async Task A_typed_command_asks(string line)
    {
        var screen = await TypeAsync(line, "missing", answer: "# no");
        Assert.Contains(Question, screen);
        Assert.Contains("nothing was changed", screen);
        Assert.Contains("finished with 1", screen);
    }

    [Theory]
    [InlineData("$DELETE")]
    [InlineData("$DELETE | cat")]
    [InlineData(Sudo)]
    [InlineData(SudoWithPty)]
    public async Task A_script_that_is_started_from_the_terminal_is_not_asked(string line)
    {
        await File.WriteAllTextAsync(server.Scratch["script.sh"], $"{line}\n");
        var screen = await TypeAsync("bash script.sh", "missing", answer: "# no");
        Assert.DoesNotContain(Question, screen);
        Assert.Contains("finished with 0", screen);
    }

    [Theory]
    [InlineData("$DELETE & wait $!")]
    [InlineData("true | $DELETE")]
    [InlineData("$DELETE --yes")]
    public async Task A_background_job_a_piped_command_and_one_with_yes_do_not_ask(string line)
    {
        var screen = await TypeAsync(line, "missing", answer: "# no");
        Assert.DoesNotContain(Question, screen);
        Assert.Contains("finished with 0", screen);
    }

    [Fact]
    public async Task The_answer_y_deletes()
    {
        var manifest = "{apiVersion: v1, kind: Namespace, metadata: {name: doomed}}";
        var screen = await TypeAsync($"echo '{manifest}' | $BINARY apply -f - && $DELETE", "doomed", answer: "y");
        Assert.Contains(Question, screen);
        Assert.Contains("namespace \"doomed\" deleted", screen);
    }

    /// <param name="answer">Typed ahead. If nothing asks, the shell reads it.</param>
    /// <returns>Everything that the terminal has shown when the line has finished.</returns>
    private async Task<string> TypeAsync(string line, string @namespace, string answer)
    {
        LinkAsSudo("plain", "/bin/bash");
        LinkAsSudo("pty", "/usr/bin/script");
        var variables = new Dictionary<string, string>
        {
            ["BINARY"] = BinaryProcess.BinaryPath,
            ["DELETE"] = $"{BinaryProcess.BinaryPath} delete namespace {@namespace} --ignore-not-found --wait=false",
            ["KUBECONFIG"] = server.KubeConfig,
            ["HISTFILE"] = "",
            ["SHELL"] = "/bin/sh",
            ["TERM"] = "dumb",
        };
        await using var terminal = BinaryProcess.Start("script", server.Scratch.DirectoryPath, variables,
            ["-qefc", "exec bash --norc --noediting -o pipefail -i", "/dev/null"]);

        // The quotes keep the terminal's echo of this line from matching.
        terminal.WriteLine($"{line}; echo 'finished' with $?; exit");
        terminal.WriteLine(answer);
        await terminal.WaitForExitAsync();
        return terminal.Output;
    }

    private void LinkAsSudo(string directory, string target)
    {
        if (Directory.Exists(server.Scratch[directory])) return;
        Directory.CreateDirectory(server.Scratch[directory]);
        File.CreateSymbolicLink(server.Scratch[$"{directory}/sudo"], target);
    }
}
