namespace ControlPlane.Harness.Disks;

/// <summary>Compiles <c>faults.c</c> if a C compiler is available.</summary>
internal static class FaultLibrary
{
    /// <returns>
    /// The library's path, or null if it cannot be built. The run then reports this and skips disk and clock faults.
    /// </returns>
    public static async Task<string?> CompileAsync(string directory)
    {
        var source = Path.Combine(AppContext.BaseDirectory, "Disks", "faults.c");
        var library = Path.Combine(directory, "faults.so");
        try
        {
            var compiled = await BinaryProcess.RunAsync(
                "cc", directory, null, ["-O2", "-shared", "-fPIC", "-o", library, source, "-ldl"]);
            if (compiled.ExitCode == 0) return library;
            Console.WriteLine($"faults.c does not compile: {compiled.Error}");
        }
        catch (System.ComponentModel.Win32Exception)
        {
            Console.WriteLine("no C compiler (cc) on the PATH");
        }

        return null;
    }
}
