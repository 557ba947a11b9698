<!--
  An artifact with all that it needs:
  mvn -f libraries.xml -Dwanted.group=org.apache.rocketmq -Dwanted.artifact=rocketmq-tools -Dwanted.version=5.5.0 dependency:copy-dependencies
-->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>interop</groupId>
  <artifactId>libraries</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>${wanted.group}</groupId>
      <artifactId>${wanted.artifact}</artifactId>
      <version>${wanted.version}</version>
    </dependency>
  </dependencies>
</project>
