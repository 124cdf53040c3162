using ControlPlane.Commands;
using ControlPlane.Hosting;
using ControlPlane.Plugins;
using ControlPlane.Terminals;

// Two more than processors, so that a snapshot and a long list do not hold up the ticks of the log.
ThreadPool.SetMinThreads(Environment.ProcessorCount + 2, 1);
var terminal = Terminal.OfProcess();
// The commands that are a server themselves come first in the help.
var (server, agent) = (ServerCommand.Create(), AgentCommand.Create());
var root = CommandTree.Create(terminal,
    DevCommand.Create(terminal), InitCommand.Create(), server, agent, ImageCommand.Create(terminal),
    InstallCommand.Create(terminal, server, agent), PluginCommand.Create(terminal));
return await CommandTree.RunAsync(root, args, terminal);
