rootProject.name = "meridian-client"
