// Builds the same library as ./pack. Keep the coordinates and versions equal to those of pom.xml.
import org.jetbrains.kotlin.gradle.dsl.JvmTarget

plugins {
    kotlin("jvm") version "2.3.20"
    `java-library`
    `maven-publish`
}

group = "io.github.meridian-sfu"
version = "0.1.0"

repositories { mavenCentral() }

dependencies { api("org.jetbrains.kotlinx:kotlinx-coroutines-core-jvm:1.8.0") }

java {
    sourceCompatibility = JavaVersion.VERSION_1_8
    targetCompatibility = JavaVersion.VERSION_1_8
    withSourcesJar()
}

// The Kotlin plugin also compiles the .kt files of Java's source directories.
sourceSets.main { java.setSrcDirs(listOf("src")) }

kotlin {
    explicitApi()
    compilerOptions {
        jvmTarget.set(JvmTarget.JVM_1_8)
        freeCompilerArgs.add("-Xjdk-release=1.8")
    }
}

tasks.jar { metaInf { from("../../LICENSE") { rename { "LICENSE-meridian-client" } } } }

publishing { publications { create<MavenPublication>("library") { from(components["java"]) } } }
