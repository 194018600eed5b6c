using Membership.Keeper.Postgres;

namespace Membership.Keeper.Tests.Copies;

/// <summary>Tests that a full copy keeps the layout of a PostgreSQL copy, and that the data notices a lost state directory.</summary>
public sealed class DataReplacementTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("membership-layout-").FullName;
    private readonly OwnedFiles _files = new(Environment.UserName);

    private DataDirectory Data => new($"{_root}/main", _files, stateId: 1);

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public void Links_and_tablespaces_stay_where_they_were_and_the_old_data_keeps_its_own()
    {
        Write("volume/data/global/pg_control", "old data");
        Write("wal/segment", "old");
        Write("space/PG_15/table", "old");
        Write("space/PG_14/table", "of another database");
        Link("main", "volume/data");
        Link("main/pg_wal", "wal");
        Link("main/pg_tblspc/7", "space");

        var replacement = new DataReplacement(Data, new() { ["7"] = $"{_root}/space" });
        Write("volume/data.membership-new/global/pg_control", "new data");
        Write("wal.membership-new/segment", "new");
        Write("space/pgsql_tmp.membership-new/PG_15/table", "new");
        Link("volume/data.membership-new/pg_wal", "wal.membership-new");
        Link("volume/data.membership-new/pg_tblspc/7", "space/pgsql_tmp.membership-new");
        replacement.Commit(keepsForGood: false, default);

        Assert.Contains($"--waldir={_root}/wal.membership-new", replacement.Arguments);
        string[] current = ["volume/data/global/pg_control", "main/pg_wal/segment", "wal/segment", "main/pg_tblspc/7/PG_15/table"];
        Assert.Equal(["new data", "new", "new", "new"], current.Select(Read));
        Assert.Equal("old", Read("volume/data.membership-old/pg_wal/segment"));
        Assert.Equal("old", Read("volume/data.membership-old/pg_tblspc/7/PG_15/table"));
        Assert.True(DataReplacement.HasReplacedData(Data));

        DataReplacement.DiscardReplacedData(Data);

        Assert.Empty(Directory.GetDirectories(_root, "*membership*", SearchOption.AllDirectories));
        Assert.Equal("of another database", Read("space/PG_14/table"));
    }

    [Fact]
    public void Link_to_a_volume_that_is_not_mounted_is_refused()
    {
        Link("main", "volume/data");

        var error = Assert.Throws<ResourceException>(() => new DataReplacement(Data, []));

        Assert.Contains("does not exist", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public void Data_keeps_its_identity_only_with_the_same_state_directory(ulong stateId, bool isKept)
    {
        Write("main/global/pg_control", "database");
        Data.WriteMarker(new CopyMarker(1, Data.Database, 1, 42));
        var restarted = new DataDirectory(Data.Path, _files, stateId);

        Assert.Equal(!isKept, restarted.RenewIdentityIfStateWasLost());

        Assert.Equal(isKept, restarted.ReadMarker()?.Identity == 42);
        Assert.False(restarted.RenewIdentityIfStateWasLost());
    }

    private string Read(string name) => File.ReadAllText($"{_root}/{name}");

    private void Write(string name, string text) => File.WriteAllText(CreateParent(name), text);

    private void Link(string name, string target) => File.CreateSymbolicLink(CreateParent(name), $"{_root}/{target}");

    private string CreateParent(string name)
    {
        Directory.CreateDirectory(Path.GetDirectoryName($"{_root}/{name}")!);
        return $"{_root}/{name}";
    }
}
