using ControlPlane.Commands;
using ControlPlane.Hosting;
using ControlPlane.Plugins;
using ControlPlane.Terminals;

// One more than processors, so that a long list does not hold up the ticks of the log. Each further one costs switches.
ThreadPool.SetMinThreads(Environment.ProcessorCount + 1, 1);
var terminal = Terminal.OfProcess();
// The commands that are a server themselves come first in the help.
var (server, agent) = (ServerCommand.Create(), AgentCommand.Create());
var root = CommandTree.Create(terminal,
    DevCommand.Create(terminal), InitCommand.Create(), server, agent, ImageCommand.Create(terminal),
    InstallCommand.Create(terminal, server, agent), PluginCommand.Create(terminal));
return await CommandTree.RunAsync(root, args, terminal);
