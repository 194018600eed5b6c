using Xunit;

[assembly: AssemblyTrait("Depth", "daemons")]
