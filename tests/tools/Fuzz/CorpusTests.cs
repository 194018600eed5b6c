using Membership.Fuzz.Engine;
using Membership.Tests;
using Xunit;

namespace Membership.Fuzz;

/// <summary>Replays the stored corpus: the output of the encoders, and every input that has ever broken a parser.</summary>
public sealed class CorpusTests
{
    public static TheoryData<string> Targets => [.. TargetTable.Names];

    [Theory]
    [MemberData(nameof(Targets))]
    public void No_kept_input_breaks_a_promise(string name)
    {
        var target = TargetTable.Find(name)!(); // not null: the name comes from TargetTable
        var judge = new Judge(target);
        var kept = Corpus.Read(name);

        Assert.True(kept.Count > 0 || !target.KeepsSeeds);
        Assert.All(kept, seed =>
        {
            judge.WarmUp(seed.Bytes);
            Assert.Null(judge.Run(seed.Bytes, out _));
        });
    }

    [Theory]
    [MemberData(nameof(Targets))]
    public void What_the_encoders_write_is_kept(string name)
    {
        var target = TargetTable.Find(name)!(); // not null: the name comes from TargetTable
        var kept = Corpus.Read(name).ToDictionary(seed => seed.Name, seed => seed.Bytes);

        // After an intended format change, run: dotnet run -c Release --project tests/tools/Fuzz -- --write-corpus tests/tools/Fuzz/corpus
        if (target.KeepsSeeds) Assert.All(target.Seeds(), seed => Assert.Equal(seed.Bytes, kept[seed.Name]));
    }

    [Theory]
    [MemberData(nameof(Targets))]
    public void A_short_campaign_finds_nothing(string name)
    {
        var make = TargetTable.Find(name)!; // not null: the name comes from TargetTable
        var seed = (ulong)FreshSeed.Draw();

        var result = new Campaign(make, seed, 1, Corpus.Read(name)).Run(make().Weight * 250, null);

        Assert.Empty(result.Failures.Select(failure => $"{failure.Kind}: {failure.Text}: {Convert.ToHexStringLower(failure.Input)}; replay: --target {name} --seed {seed} --block {failure.Block}"));
    }

    [Fact]
    public void Every_folder_of_the_corpus_belongs_to_a_target()
    {
        var folders = Directory.GetFiles(Corpus.Directory, "*", SearchOption.AllDirectories).Select(file => Path.GetRelativePath(Corpus.Directory, Path.GetDirectoryName(file)!)).Distinct(); // not null: every file has a directory

        Assert.Empty(folders.Except(TargetTable.Names));
    }
}
