using System.Runtime.CompilerServices;
using ControlPlane.Harness;

namespace ControlPlane.Tests;

internal static class SlowWaitSetup
{
    [ModuleInitializer]
    public static void NameTheCurrentTest() => TimedWait.CurrentTestName = () =>
        TestContext.Current.TestMethod is { } method
            ? $"{TestContext.Current.TestClass?.TestClassSimpleName}.{method.MethodName}"
            : null;
}
