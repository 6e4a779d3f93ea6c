<!-- `cargo xtask package maven` puts one jar for each platform beside this POM, with the platform as its classifier. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>klamm</groupId>
  <artifactId>klamm-binary</artifactId>
  <version>0.0.0</version>
  <packaging>pom</packaging>
  <name>Klamm's binaries</name>
  <description>The program that klamm-junit starts, in one jar for each platform</description>
  <url>@URL@</url>
  <scm><url>@URL@</url><connection>scm:git:@URL@.git</connection></scm>
  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0.txt</url>
    </license>
  </licenses>
  <developers>
    <developer>
      <name>The Klamm project</name>
      <url>@URL@</url>
    </developer>
  </developers>
</project>
