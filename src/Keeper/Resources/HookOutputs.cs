using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>
/// The output pipe of each hook. It is read for as long as the keeper runs, and reopened by the next keeper, because a command may have
/// left a server in the background that would block on a full pipe. Thread-safe.
/// </summary>
internal sealed class HookOutputs(string keeperDirectory, TimeProvider time)
{
    private const string Extension = ".hook";

    private readonly string _pipeDirectory = Path.Combine(keeperDirectory, "output");
    private readonly string _logDirectory = Path.Combine(keeperDirectory, "log");
    private readonly Dictionary<string, ServiceOutput> _outputs = [];

    /// <summary>Resumes reading the pipes of earlier keepers.</summary>
    public void Reopen()
    {
        foreach (var path in Directory.Exists(_pipeDirectory) ? Directory.GetFiles(_pipeDirectory, "*" + Extension) : [])
            Open(Path.GetFileNameWithoutExtension(path));
    }

    /// <summary>Returns the hook's pipe, which the caller must not dispose.</summary>
    /// <exception cref="ResourceException">The pipe cannot be created.</exception>
    public ResourceOutputPipe Open(string hook)
    {
        lock (_outputs)
        {
            if (_outputs.TryGetValue(hook, out var output)) return output.LogPipe;
            ResourceFactory.CreateOutputDirectories(_logDirectory, _pipeDirectory);
            var pipe = new ResourceOutputPipe(
                Path.Combine(_pipeDirectory, hook + Extension), new RotatingResourceLog(Path.Combine(_logDirectory, $"{hook}.log"), time));
            _outputs[hook] = new ServiceOutput(pipe);
            return pipe;
        }
    }
}
