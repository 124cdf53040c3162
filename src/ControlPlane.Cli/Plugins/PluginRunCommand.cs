using System.CommandLine;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using ControlPlane.PluginHosting;
using ControlPlane.PluginLoader;

namespace ControlPlane.Cli.Plugins;

/// <summary><c>controlplane plugin run</c>: what a server of a managed build starts for each plug-in.</summary>
internal static class PluginRunCommand
{
    public static Command Create()
    {
        var file = new Argument<string>("file");
        var arguments = new Argument<string[]>("arguments") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("run", "Run a built plug-in.") { file, arguments };
        command.Hidden = true;
        if (RuntimeFeature.IsDynamicCodeSupported)
        {
            command.SetAction(parsed => RunOnOwnThread(parsed.GetValue(file)!, parsed.GetValue(arguments)!));
        }
        else
        {
            command.SetAction((parsed, cancellationToken) =>
                RunLoaderAsync(parsed.GetValue(file)!, parsed.GetValue(arguments)!, cancellationToken));
        }

        return command;
    }

    // A crash then reads as under the loader, and the command line's handler does not report it as our own bug.
    private static int RunOnOwnThread(string file, string[] arguments)
    {
        var exitCode = 0;
        var thread = new Thread(() => exitCode = PluginLoadContext.Run(file, arguments));
        thread.Start();
        thread.Join();
        return exitCode;
    }

    // A native server starts the loader itself. A managed one gets here after an upgrade has replaced its file.
    private static async Task<int> RunLoaderAsync(string file, string[] arguments, CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("controlplane-plugin-");
        try
        {
            var loader = EmbeddedLoader.Unpack(directory.FullName);
            var start = new ProcessStartInfo(loader, ["plugin", "run", file, "--", .. arguments]);
            using var process = Launcher.Start(start);
            await using var kill = cancellationToken.Register(process.Kill);
            await process.WaitForExitAsync(CancellationToken.None);
            return process.ExitCode;
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
