using Membership.Daemon.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.V1;

namespace Membership.Daemon.Tests.Reconfiguration;

/// <summary>For each content of a node's disk: the file from which its daemon starts, what a reload does, and what is reported.</summary>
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

        var driver = Start();

        Assert.Equal(start, driver?.Offered.ClusterName);
        if (driver is null) return;
        var state = driver.Inspect();
        var refusal = driver.Files.ReadForReload().Errors is [var error, ..] ? error : state.ReloadRefusal;
        Assert.Equal(reload, refusal is null ? "accepted" : refusal.IsPendingEdit ? "pending edit" : "error");
        Assert.Equal(mode == "unmanaged" ? ApplyMethod.Reload : ApplyMethod.Apply, state.HowToApply);
        Assert.Equal(file == "invalid", state.FileError is not null);
        Assert.Equal(reload != "accepted" || (file == "edited" && start != "edited"), state.PendingEdit is not null);

        // The state predicts what the next start does with another edit. A damaged copy is repaired only after the start.
        _node.Write("later");
        if (copy != "damaged") Assert.Equal(driver.Inspect().NextStart.ClusterName, Start()?.Offered.ClusterName);
    }

    /// <summary>The daemon may have reloaded the file between two inspections, so a stale result would be a false report.</summary>
    [Fact]
    public void Changed_file_is_seen_by_the_very_next_inspection()
    {
        Arrange("unmanaged", "none", "clean");
        var driver = Assert.IsType<ConfigurationDriver>(Start());
        Assert.False(driver.Inspect().IsReloadNeeded);

        _node.Write("v1");
        Assert.True(driver.Inspect().IsReloadNeeded);

        File.Delete(_node.Etc.ConfigurationFile);
        Assert.Contains("does not exist", driver.Inspect().FileError?.Text, StringComparison.Ordinal);
    }

    public void Dispose() => _node.Dispose();

    private ConfigurationDriver? Start()
    {
        var files = _node.Open();
        if (files.ReadAtStart(null, out _).Configuration is not { } file) return null;
        files.RecordStart(file.FileContent, [NodeFiles.Key]);
        return new ConfigurationDriver(files, new(file, file.Nodes[0]), null, new CurrentConfiguration(file));
    }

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
