using System.ComponentModel;
using System.Diagnostics;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>A third-party gRPC implementation that the interoperability tests can run.</summary>
public enum GrpcImplementation
{
    Grpcio,
    GrpcJs,
}

/// <summary>
/// Marks a test that needs a third-party gRPC implementation. If that is missing, the test is skipped with installation instructions.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public class InteropFactAttribute : FactAttribute
{
    public InteropFactAttribute(GrpcImplementation implementation)
    {
        if (InteropInterpreter.Find(implementation) is null) Skip = InteropInterpreter.GetInstallHint(implementation);
    }
}

/// <summary>Marks a test that runs a third-party gRPC client as a different user than the test process. This requires root.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class InteropAsOtherUserFactAttribute : InteropFactAttribute
{
    public InteropAsOtherUserFactAttribute(GrpcImplementation implementation)
        : base(implementation)
    {
        if (!Environment.IsPrivilegedProcess) Skip ??= "Only root can switch to another user.";
    }
}

/// <summary>Finds and starts the interpreter (Python or Node.js) for a third-party gRPC implementation.</summary>
internal static class InteropInterpreter
{
    /// <summary>The directory, relative to the repository root, into which test.sh installs the packages of Interop/package.json.</summary>
    private const string NodeModules = ".build/interop/node_modules";

    public static string GetInstallHint(GrpcImplementation implementation) => implementation is GrpcImplementation.Grpcio
        ? "Python's grpcio is not installed (Debian: apt-get install python3-grpcio)."
        : "grpc-js is not installed (test.sh installs it; alternatively run npm ci in a copy of tests/integration/Grpc.Tests/Interop, "
          + "then set NODE_PATH to its node_modules).";

    private static readonly System.Collections.Concurrent.ConcurrentDictionary<GrpcImplementation, string?> Cache = new();

    /// <summary>Returns the interpreter, or null if the interpreter or its gRPC package is missing. The result is cached.</summary>
    public static string? Find(GrpcImplementation implementation) => Cache.GetOrAdd(implementation, Search);

    private static string? Search(GrpcImplementation implementation)
    {
        (string Program, string Check)[] candidates = implementation is GrpcImplementation.Grpcio
            ? [("python3", "import grpc"), ("/usr/bin/python3", "import grpc")]
            : [("node", "require('@grpc/grpc-js'); require('@grpc/proto-loader')")];
        foreach (var (program, check) in candidates)
        {
            if (Succeeds(program, implementation is GrpcImplementation.Grpcio ? "-c" : "-e", check)) return program;
        }
        return null;
    }

    public static Process Start(GrpcImplementation implementation, string script, params string[] arguments)
    {
        string program = Find(implementation) ?? throw new InvalidOperationException(GetInstallHint(implementation));
        return Start(program, [Path.Combine(AppContext.BaseDirectory, "Interop", script), .. arguments]);
    }

    private static string? FindNodeModules()
    {
        if (Environment.GetEnvironmentVariable("NODE_PATH") is { Length: > 0 } nodePath) return nodePath;
        for (var folder = new DirectoryInfo(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            string candidate = Path.Combine(folder.FullName, NodeModules);
            if (Directory.Exists(candidate)) return candidate;
        }
        return null;
    }

    private static bool Succeeds(string program, params string[] arguments)
    {
        try
        {
            using var process = Start(program, arguments);
            process.StandardInput.Close();
            return process.WaitForExit(TimeSpan.FromSeconds(20)) && process.ExitCode == 0;
        }
        catch (Win32Exception)
        {
            return false;   // the program is not installed
        }
    }

    private static Process Start(string program, IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(program)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            UseShellExecute = false,
        };
        foreach (string argument in arguments) start.ArgumentList.Add(argument);
        if (FindNodeModules() is { } modules) start.Environment["NODE_PATH"] = modules;
        return Process.Start(start) ?? throw new InvalidOperationException($"{program} did not start");
    }
}
