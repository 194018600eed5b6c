using Membership.Fuzz.Engine;
using Xunit;

namespace Membership.Fuzz;

/// <summary>Replays the stored corpus: the output of the encoders, and every input that has ever broken a parser.</summary>
public sealed class CorpusTests
{
    public static TheoryData<string> Targets => [.. FuzzTargetCatalog.Names];

    [Theory]
    [MemberData(nameof(Targets))]
    public void No_corpus_input_crashes_a_parser_or_exceeds_its_memory_bound(string name)
    {
        var target = FuzzTargetCatalog.Find(name)!(); // not null: the name comes from FuzzTargetCatalog
        var runner = new InputRunner(target);
        var corpus = FuzzCorpus.ReadInputs(name);

        Assert.True(corpus.Count > 0 || !target.StoresSeedsInCorpus);
        Assert.All(corpus, seed =>
        {
            runner.WarmUp(seed.Bytes);
            Assert.Null(runner.Run(seed.Bytes, out _));
        });
    }

    [Theory]
    [MemberData(nameof(Targets))]
    public void Corpus_matches_the_current_encoder_output(string name)
    {
        var target = FuzzTargetCatalog.Find(name)!(); // not null: the name comes from FuzzTargetCatalog
        var corpus = FuzzCorpus.ReadInputs(name).ToDictionary(seed => seed.Name, seed => seed.Bytes);

        // After an intended format change, run: dotnet run -c Release --project tests/tools/Fuzz -- --write-corpus tests/tools/Fuzz/corpus
        if (target.StoresSeedsInCorpus) Assert.All(target.CreateSeedInputs(), seed => Assert.Equal(seed.Bytes, corpus[seed.Name]));
    }

    [Fact]
    public void Every_corpus_directory_belongs_to_a_fuzz_target()
    {
        // Not null: every file has a directory.
        var folders = Directory.GetFiles(FuzzCorpus.Directory, "*", SearchOption.AllDirectories)
            .Select(file => Path.GetRelativePath(FuzzCorpus.Directory, Path.GetDirectoryName(file)!))
            .Distinct();

        Assert.Empty(folders.Except(FuzzTargetCatalog.Names));
    }
}
