using ControlPlane;
using ControlPlane.Cli;
using ControlPlane.Client.Http;

// One more thread than cores, so that a long list request does not delay Raft ticks. More would add context switches.
ThreadPool.SetMinThreads(Environment.ProcessorCount + 1, 1);
HttpClient.DefaultProxy = new EnvironmentProxy(Environment.GetEnvironmentVariable);
var terminal = Terminal.OfProcess();
return await CommandTree.RunAsync(CommandTree.Create(terminal), args, terminal);
