using ControlPlane;
using ControlPlane.Cli.Daemons;
using ControlPlane.Cli.Git;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;

// Plug-ins and the trace exporter create their own HTTP handlers, which need .NET's store of system roots (ADR 198).
var hasForeignHandlers = args is ["plugin", "run", ..]
    || (args is ["server" or "agent" or "dev", ..] && TraceExport.UsesTls);
if (!hasForeignHandlers) SystemRoots.Defer();

// One more thread than cores, so that a long list request does not delay Raft ticks. More would add context switches.
ThreadPool.SetMinThreads(Environment.ProcessorCount + 1, 1);
HttpClient.DefaultProxy = new EnvironmentProxy(Environment.GetEnvironmentVariable);
var terminal = Terminal.OfProcess();
if (args is [GpuProbeProcess.Argument]) return GpuProbeProcess.Run(terminal);
if (RemoteHelper.AddressOf(args) is { } address)
{
    var progress = terminal.OnlyErrors();
    var helper = new RemoteHelper(terminal, GitRepository.TakeFromEnvironment(),
        arguments => CommandTree.RunAsync(CommandTree.Create(progress), arguments, progress));
    return await helper.ServeAsync(address, CancellationToken.None);
}

return await CommandTree.RunAsync(CommandTree.Create(terminal), args, terminal);
