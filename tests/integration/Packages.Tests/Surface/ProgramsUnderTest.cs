using System.Reflection;
using System.Runtime.Loader;
using Membership.Namespaces;
using Mono.Cecil;

namespace Membership.Packages.Tests.Surface;

/// <summary>Gives access to mbr, membershipd and membership-keeper, both as processes and as compiled assemblies.</summary>
/// <remarks>
/// These are the programs in the projects' output folders, so the launchers' build is not needed. MBR and MEMBERSHIPD override them.
/// </remarks>
internal static class ProgramsUnderTest
{
    /// <summary>A program that takes longer than this is considered hung.</summary>
    public static readonly TimeSpan HangTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Returns the full path of a file or folder in the test data.</summary>
    public static string GetDataPath(string path) => Path.Combine(AppContext.BaseDirectory, "Data", path);

    /// <summary>
    /// Runs a command line in a folder. The line starts with the name of one of the programs, and no argument may contain a space.
    /// </summary>
    public static (int Code, string Output, string Error) Run(string folder, string commandLine)
    {
        var arguments = commandLine.Split(' ');
        return ExternalCommand.Execute(
            "env", HangTimeout, ["-C", folder, $"DOTNET_ROOT={ExecutablesUnderTest.DotnetRoot}", $"MBR_SOCKET={folder}/n1.sock",
            $"MBR_DAEMON={PathOf("membershipd")}", PathOf(arguments[0]), .. arguments[1..]]);
    }

    /// <summary>Runs a command line that must succeed and returns its output.</summary>
    public static string RunAndGetOutput(string folder, string commandLine)
    {
        var (code, output, error) = Run(folder, commandLine);
        return code == 0 ? output : throw new CommandFailedException($"{commandLine}: exit {code}\n{output}{error}");
    }

    /// <summary>Reads the IL of one assembly of a program.</summary>
    public static ModuleDefinition ReadAssemblyIl(string program, string assembly) =>
        ModuleDefinition.ReadModule(new MemoryStream(File.ReadAllBytes(Path.Combine(FolderOf(program), $"{assembly}.dll"))));

    /// <summary>Reads the IL of all assemblies of a program that this repository builds.</summary>
    public static IEnumerable<ModuleDefinition> ReadAllAssemblyIl(string program) =>
        Directory.GetFiles(FolderOf(program), "Membership.*.dll")
            .Select(file => Path.GetFileNameWithoutExtension(file)).Append(program).Select(assembly => ReadAssemblyIl(program, assembly));

    /// <summary>
    /// Loads one assembly of a program. Third-party assemblies are shared with the tests, so their types are usable here.
    /// </summary>
    public static Assembly LoadAssembly(string program, string assembly) =>
        new ProgramLoadContext(FolderOf(program)).LoadFromAssemblyName(new AssemblyName(assembly));

    private static string FolderOf(string program) => Path.GetDirectoryName(PathOf(program))!; // A file path always has a directory.

    private static string PathOf(string program) => program switch
    {
        "mbr" => Environment.GetEnvironmentVariable("MBR") ?? ExecutablesUnderTest.GetProjectOutput("Programs/Cli", program),
        "membershipd" => Environment.GetEnvironmentVariable("MEMBERSHIPD")
            ?? ExecutablesUnderTest.GetProjectOutput("Programs/Daemon", program),
        // The launchers' build has the keeper next to the daemon's folder.
        _ => Path.GetFullPath(Path.Combine(PathOf("membershipd"), "..", "..", program, program)) is var sibling && File.Exists(sibling)
            ? sibling
            : ExecutablesUnderTest.GetProjectOutput("Failover/Keeper", program),
    };

    private sealed class ProgramLoadContext(string folder) : AssemblyLoadContext
    {
        protected override Assembly? Load(AssemblyName assemblyName)
        {
            var file = Path.Combine(folder, $"{assemblyName.Name}.dll");
            var isShared = assemblyName.Name is "Google.Protobuf" or "System.CommandLine";
            return !isShared && File.Exists(file) ? LoadFromAssemblyPath(file) : null;
        }
    }
}
