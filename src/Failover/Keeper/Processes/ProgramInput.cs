using System.Text;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Processes;

/// <summary>A text for a program's standard input, in a file in memory. Unlike an argument, it is hidden from other users.</summary>
internal sealed class ProgramInput : IDisposable
{
    /// <summary>The path at which the program can open the text, any number of times.</summary>
    public const string Path = "/dev/stdin";

    private readonly SafeFileHandle _file = new(FileCalls.CreateMemoryFile("input", FileCalls.MemoryFileCloseOnExec), ownsHandle: true);

    /// <exception cref="ResourceException">The file cannot be created.</exception>
    public ProgramInput(string text)
    {
        if (_file.IsInvalid) throw new ResourceException($"cannot create the program's input: {Libc.Describe(Libc.Errno)}");
        RandomAccess.Write(_file, Encoding.UTF8.GetBytes(text), fileOffset: 0);
    }

    /// <summary>The value for <see cref="SpawnRequest.Input"/>.</summary>
    public int Descriptor => (int)_file.DangerousGetHandle();

    public void Dispose() => _file.Dispose();
}
