using ControlPlane.Client.Http;
using ControlPlane.Commands;
using ControlPlane.Hosting;
using ControlPlane.Terminals;

// One more than processors, so that a long list does not hold up the ticks of the log. Each further one costs switches.
ThreadPool.SetMinThreads(Environment.ProcessorCount + 1, 1);
HttpClient.DefaultProxy = new EnvironmentProxy(Environment.GetEnvironmentVariable);
var terminal = Terminal.OfProcess();
return await CommandTree.RunAsync(AllCommands.Create(terminal), args, terminal);
