using Membership.Daemon.Reconfiguration;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>For each state of a node's files: the file from which its daemon starts, and what a reload then does.</summary>
public sealed class ConfigurationTableTests : IDisposable
{
    private readonly NodeFiles _node = new();

    /// <param name="mode">Managed, unmanaged, or managed with the marker of <c>config apply --local</c>.</param>
    /// <param name="copy">The committed copy. With <c>none</c> and <c>original</c>, the cluster has no version yet.</param>
    /// <param name="file">The configuration directory. <c>restored</c> is a backup of version 1.</param>
    /// <param name="start">The cluster name in the file that the daemon starts from, or null if it does not start.</param>
    [Theory]
    [InlineData("unmanaged", "current", "clean", "v2", "accepted")]
    [InlineData("unmanaged", "current", "edited", "edited", "accepted")]
    [InlineData("unmanaged", "current", "invalid", null, null)]
    [InlineData("unmanaged", "current", "restored", "v1", "accepted")]
    [InlineData("managed", "none", "clean", "v0", "accepted")]
    [InlineData("managed", "none", "edited", "edited", "accepted")]
    [InlineData("managed", "none", "invalid", null, null)]
    [InlineData("managed", "original", "clean", "v0", "accepted")]
    [InlineData("managed", "original", "edited", "v0", "accepted")]
    [InlineData("managed", "original", "invalid", "v0", "error")]
    [InlineData("managed", "current", "clean", "v2", "accepted")]
    [InlineData("managed", "current", "edited", "v2", "pending edit")]
    [InlineData("managed", "current", "invalid", "v2", "error")]
    [InlineData("managed", "current", "restored", "v2", "pending edit")]
    [InlineData("managed", "behind", "clean", "v2", "accepted")]
    [InlineData("managed", "behind", "edited", "v2", "pending edit")]
    [InlineData("managed", "behind", "invalid", "v2", "error")]
    [InlineData("managed", "missing", "clean", "v2", "accepted")]
    [InlineData("managed", "missing", "edited", "v2", "pending edit")]
    [InlineData("managed", "missing", "invalid", "v2", "error")]
    [InlineData("managed", "missing", "restored", "v1", "accepted")]
    [InlineData("managed", "damaged", "clean", "v2", "accepted")]
    [InlineData("managed", "damaged", "edited", "edited", "pending edit")]
    [InlineData("managed", "damaged", "invalid", null, null)]
    [InlineData("local", "original", "edited", "edited", "accepted")]
    [InlineData("local", "current", "clean", "v2", "accepted")]
    [InlineData("local", "current", "edited", "edited", "pending edit")]
    [InlineData("local", "current", "invalid", null, null)]
    [InlineData("local", "current", "restored", "v1", "accepted")]
    public void Start_and_reload_follow_from_the_files(string mode, string copy, string file, string? start, string? reload)
    {
        Arrange(mode, copy, file);

        var files = StartupFiles.Choose(_node.Etc.ConfigurationFile, _node.State);
        var started = files.ReadConfiguration(null).Configuration;

        Assert.Equal(start, started?.ClusterName);
        if (started is null) return;
        var source = new ConfigurationSource(_node.Etc, _node.State, files.Committed);
        source.RecordStart(started.FileContent, [NodeFiles.Key]);
        var read = source.Read();
        var refusal = read.Errors is [var error, ..] ? error : null;
        if (read.Configuration is { } valid) _ = source.FindOrigin(valid.FileContent, out refusal);
        refusal ??= source.FindPendingEdit();
        Assert.Equal(reload, refusal is null ? "accepted" : refusal.Line == 0 ? "pending edit" : "error");
    }

    public void Dispose() => _node.Dispose();

    private void Arrange(string mode, string copy, string file)
    {
        _node.Write("v0");
        if (copy == "original") _node.WriteCopy(null, "v0");
        if (copy is not ("none" or "original"))
        {
            var (first, second) = (_node.Install(1), _node.Install(2));
            if (copy == "behind") _node.WriteCopy(first, "v1");
            else if (copy != "missing") _node.WriteCopy(second, "v2");
            if (copy == "damaged") _node.DamageCopy();
        }

        if (file == "edited") _node.Write("edited");
        if (file == "invalid") _node.Write("not a name");
        if (file == "restored") _node.Install(1);
        if (mode == "unmanaged") File.Delete(_node.Etc.MarkerFile);
        if (mode == "local") File.WriteAllText(_node.LocalStartMarker, "");
    }
}
