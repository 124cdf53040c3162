using ControlPlane.PluginLoader;

// The command line of a managed controlplane, so that a server starts both alike.
if (args is ["plugin", "run", var file, "--", .. var arguments]) return PluginLoadContext.Run(file, arguments);
Console.Error.WriteLine("usage: controlplane-plugin plugin run FILE -- [ARGUMENT...]");
return 2;
