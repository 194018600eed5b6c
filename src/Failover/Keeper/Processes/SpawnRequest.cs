using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>
/// Describes a program to spawn. It runs in a new session with default signal handling, without a shell, and inherits none of the keeper's
/// descriptors.
/// </summary>
/// <param name="Command">The program's path, followed by its arguments.</param>
/// <param name="Output">
/// The named pipe for standard output and standard error. <see cref="CommandOutputPipe.RunAsync"/> replaces it with its own.
/// </param>
/// <param name="Group">The cgroup to start the program in, or null for the keeper's own.</param>
/// <param name="Input">The keeper's descriptor to use as standard input, or null for /dev/null.</param>
internal sealed unsafe record SpawnRequest(
    IReadOnlyList<string> Command,
    string Directory,
    IReadOnlyList<string> Environment,
    string Output = "",
    ControlGroup? Group = null,
    int? Input = null)
{
    /// <summary>References to secret files stay as they are, because an unprivileged user may have written them.</summary>
    public bool IsLiteral { get; init; }

    /// <summary>
    /// The same command wrapped in system programs, so that the spawn returns immediately and only the child blocks on a hung file system.
    /// The wrappers exec the program with its arguments and environment unchanged.
    /// </summary>
    /// <remarks>
    /// <c>nice</c> is needed because <c>env</c> would treat a path containing '=' as a variable. If the program cannot be executed, a
    /// wrapper prints the reason and exits with code 126 or 127.
    /// </remarks>
    public SpawnRequest WithNonBlockingWrapper =>
        this with { Command = ["/usr/bin/env", "-C", Directory, "/usr/bin/nice", "-n", "0", .. Command], Directory = "/" };

    /// <summary>Spawns the program and returns its PID once it is executing. On failure, returns 0 and sets the errno.</summary>
    public int Spawn(out int errno)
    {
        var actions = stackalloc byte[ProcessCalls.OpaqueStructBytes];
        var attributes = stackalloc byte[ProcessCalls.OpaqueStructBytes];
        var signals = stackalloc byte[ProcessCalls.OpaqueStructBytes];
        _ = ProcessCalls.InitializeFileActions(actions);
        _ = ProcessCalls.InitializeAttributes(attributes);
        var arguments = AllocateStrings(Command);
        var environment = AllocateStrings(Environment);
        try
        {
            if (Input is { } input) _ = ProcessCalls.AddDuplicate(actions, input, 0);
            else _ = ProcessCalls.AddOpen(actions, 0, "/dev/null", FileCalls.ReadOnly, 0);
            // Open for reading too, so that the program blocks instead of getting SIGPIPE while no keeper is reading.
            _ = ProcessCalls.AddOpen(actions, 1, Output, FileCalls.ReadWrite, 0);
            _ = ProcessCalls.AddDuplicate(actions, 1, 2);
            _ = ProcessCalls.AddChangeDirectory(actions, Directory);
            _ = ProcessCalls.FillSignalSet(signals);
            _ = ProcessCalls.SetDefaultSignals(attributes, signals);
            _ = ProcessCalls.ClearSignalSet(signals);
            _ = ProcessCalls.SetBlockedSignals(attributes, signals);
            _ = ProcessCalls.SetSpawnFlags(attributes, ProcessCalls.SpawnResetSignalsAndSession);
            int process;
            errno = ProcessCalls.Spawn(&process, Command[0], actions, attributes, arguments, environment);
            return errno == 0 ? process : 0;
        }
        finally
        {
            FreeStrings(arguments);
            FreeStrings(environment);
            _ = ProcessCalls.DestroyAttributes(attributes);
            _ = ProcessCalls.DestroyFileActions(actions);
        }
    }

    /// <summary>Allocates a null-terminated array of C strings.</summary>
    private static byte** AllocateStrings(IReadOnlyList<string> texts)
    {
        var list = (byte**)NativeMemory.AllocZeroed((nuint)texts.Count + 1, (nuint)sizeof(byte*));
        for (var i = 0; i < texts.Count; i++) list[i] = (byte*)Marshal.StringToCoTaskMemUTF8(texts[i]);
        return list;
    }

    private static void FreeStrings(byte** list)
    {
        for (var i = 0; list[i] is not null; i++) Marshal.FreeCoTaskMem((nint)list[i]);
        NativeMemory.Free(list);
    }
}
